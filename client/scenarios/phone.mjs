// An app process, and the network between it and the nodes.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { request as httpRequest } from 'node:http'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { listen } from './cluster.mjs'

/** One proxy for each node. Its address is a host name that the node does not advertise. */
export class Network {
  /** The requests so far. */
  log = []
  openStreams = new Set()
  /** Requests with these tokens get the error for an expired one. */
  expiredTokens = new Set()

  /**
   * Decides the fate of each request, and may delay it. It returns 'drop', 'lose response',
   * `{ status, code }` for an error, or anything else to deliver it.
   */
  rule = () => {}

  async start(cluster) {
    this.proxies = await Promise.all(cluster.urls.map((url, node) => listen((from, back) => this.#forward(node, url, from, back))))
    return this
  }

  close() {
    this.proxies.forEach(({ close }) => close())
  }

  /** Returns the requests whose method and path match. */
  requests(pattern) {
    return this.log.filter(({ line }) => pattern.test(line))
  }

  cutStreams() {
    this.openStreams.forEach((response) => response.destroy())
  }

  async #forward(node, url, from, back) {
    const token = from.headers.authorization?.replace('Bearer ', '')
    const request = { node, token, line: `${from.method} ${from.url.split('?')[0]}` }
    request.isUpload = /^PUT .*\/inputs\//.test(request.line)
    this.log.push(request)
    const fate = this.expiredTokens.has(token) ? { status: 401, code: 'AUTH_EXPIRED_TOKEN' } : await this.rule(request)
    if (fate === 'drop') return back.destroy()
    if (fate?.code) {
      back.writeHead(fate.status, { 'Content-Type': 'application/json' })
      return back.end(JSON.stringify({ success: false, data: null, error: { code: fate.code, message: 'injected' } }))
    }
    const to = httpRequest(url + from.url, { method: from.method, headers: from.headers, agent: false }, (response) => {
      response.on('error', () => back.destroy())
      const isStream = response.headers['content-type'] === 'text/event-stream'
      if (fate === 'lose response' && !isStream) return response.resume().on('end', () => back.destroy())
      if (isStream) this.openStreams.add(back)
      back.writeHead(response.statusCode, { ...response.headers, connection: 'keep-alive' })
      response.pipe(back).on('finish', () => (request.delivered = true))
    })
    to.on('error', () => back.headersSent || back.destroy())
    // The node may respond before it has read the body. Unpiping pauses `from`, so it comes first.
    to.on('close', () => from.unpipe(to).resume())
    back.on('close', () => {
      this.openStreams.delete(back)
      to.destroy()
    })
    from.pipe(to)
  }
}

/** A driver process. Its token store and ID token survive a restart. */
export class App {
  progress = []
  events = []
  sessionEvents = []
  #calls = new Map()
  #lastId = 0

  constructor(commandLine, network, directory) {
    this.commandLine = commandLine
    this.network = network
    const own = mkdtempSync(join(directory, 'app-'))
    this.store = join(own, 'session')
    this.idTokenFile = join(own, 'id-token')
  }

  /** Starts the process, and returns the ID of the user in its token store. */
  start({ patience = 30_000 } = {}) {
    const [program, ...args] = this.commandLine
    this.process = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    this.exited = once(this.process, 'close')
    createInterface({ input: this.process.stdout }).on('line', (line) => this.#receive(JSON.parse(line)))
    this.process.on('close', (status) => {
      this.#calls.forEach(({ reject }) => reject(new Error(`the app exited with status ${status}`)))
      this.#calls.clear()
    })
    const nodes = this.network.proxies.map(({ url }) => url)
    return this.call('open', { nodes, patience, store: this.store, idTokenFile: this.idTokenFile })
  }

  async kill() {
    this.process.kill('SIGKILL')
    await this.exited
  }

  async restart(options) {
    await this.kill()
    return this.start(options)
  }

  /** Closes the client, and waits until the process has nothing left to do. */
  async quit() {
    this.process.stdin.end()
    const [status] = await this.exited
    assert.equal(status, 0)
  }

  /** Returns a promise of the command's result, with a method that aborts the command. */
  call(op, args = {}) {
    const id = ++this.#lastId
    const result = new Promise((resolve, reject) => this.#calls.set(id, { resolve, reject }))
    result.catch(() => {}) // a scenario may await it later
    this.process.stdin.write(`${JSON.stringify({ id, op, ...args })}\n`)
    return Object.assign(result, { abort: () => this.call('abort', { call: id }) })
  }

  #receive({ id, result, error, progress, event, session }) {
    if (progress !== undefined) this.progress.push(progress)
    if (event) this.events.push(event)
    if (session) this.sessionEvents.push(session)
    if (error) this.#calls.get(id).reject(Object.assign(new Error(), error))
    else this.#calls.get(id)?.resolve(result)
    this.#calls.delete(id)
  }
}
