#!/usr/bin/env python3
"""A GPU worker for Stoker in one file: Python 3.9 or later, standard library only.

Write a module with a function that processes one item, and let the worker do the rest:

    model = None

    def load():                                   # once in each GPU process, before it gets work
        global model
        model = my_model.load("weights.bin")

    def paint(ctx):
        photo, mask = ctx.image("image"), ctx.image("mask")   # or ctx.download(), for bytes
        ctx.progress(10, "painting")
        painted, seed = model(photo, mask, ctx.params["prompt"])
        ctx.upload_output(painted)                # bytes, a path or a Pillow image
        ctx.result["seed"] = seed                 # JSON for the app

    python3 stoker_worker.py --endpoints http://10.0.0.1:8080 --handler mymodule:paint --setup mymodule:load

or in Python: Worker(["http://10.0.0.1:8080"], token="wrk_...", setup="mymodule:load").run("mymodule:paint")
A worker that already has a process_job(message) runs unchanged through bridge(process_job), or --bridge.

Three kinds of processes
  * The supervisor is where you call run(). It gives pictures to GPU processes, knows how long each may take, and kills and
    replaces a GPU process that is stuck, out of memory, dead, or busy with what nobody wants any more.
  * The control process speaks with the cluster: it polls, renews leases, hears cancels, delivers results. No CUDA call and no
    GIL that your code holds can keep it from a heartbeat. It renews a lease only for as long as the supervisor vouches for it.
  * A GPU process for each slot runs your function, in its main thread. Each loads its own model: give one slot to a GPU unless
    several fit. They are spawned, never forked, so CUDA works in them; nothing of the GPU is touched in the other two.
    Your function must be importable for that ("module:function", or a function at the top of a module). One that is not, such
    as a lambda, runs in threads instead, with a warning: nothing can kill a thread.

How it behaves
  * It asks for work by a long poll with a poll_id. When a node dies in the middle, the same poll goes to the next node and gets
    the same work; nothing is handed out twice. It asks for as many pictures as there are GPU processes that are ready.
    The report that frees a GPU process carries the request for its next item.
  * With pipeline=True (--pipeline), the supervisor leases and downloads the next items shortly before the model needs them, and
    uploads an item's outputs after its handler has returned. upload_output() then only copies its argument, so it cannot raise
    a network error. The item is reported when its outputs are stored. See _Pipeline.
  * One parked request renews all leases and carries progress in and cancels out. An older cluster gets a heartbeat
    for each lease instead.
  * A canceled handler has cancel_s to return. Then Canceled is raised in it, and it has cleanup_s to run its finally blocks.
    Then its process is replaced. Whenever a GPU process ends, its whole process group is killed.
  * Time: a lease may take its exec_budget_s (and load_budget_s where the model may not be warm). A picture that gave no sign
    of life (any call of ctx) for stall_s is stuck. Then the heartbeat stops, the handler is interrupted, and the picture is reported
    with cause "timeout". stall_s is 10 minutes where the cluster names no budget, else none unless you give one.
  * Memory: MemoryError, OutOfMemory, any OutOfMemoryError of torch or cupy, and a process that was killed from outside or exited
    with 137 are cause "oom"; the process is replaced.
  * Results are written to a spool on disk before they are sent, and sent until they are acknowledged or the lease is lost. What
    was not sent when the worker died is sent when it starts again. The cluster counts each once.
  * On SIGTERM or SIGINT it stops asking, lets pictures finish for grace_s, gives the rest back as "drain", which burns no
    attempt, and returns. The cluster's directive drain does the same, and the worker stays until it is told to run again;
    directive exit makes run() return.
  * Whatever your function raises means "try again while attempts are left", but for BadInput, which is final.
    So are an output or a result that is too large, and an input that no longer exists.
  * It honors http_proxy, https_proxy and no_proxy.
"""
from __future__ import annotations

import _thread
import argparse
import asyncio
import atexit
import base64
import collections
import contextlib
import email.utils
import hashlib
import heapq
import html
import http.client
import importlib
import inspect
import io
import ipaddress
import itertools
import json
import logging
import math
import multiprocessing
import multiprocessing.connection
import os
import pickle
import queue
import random
import re
import shutil
import signal
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import traceback
import types
import urllib.parse
import urllib.request
import uuid
import weakref

try:
    import fcntl
except ImportError:  # not Unix: two workers with one worker_id must be kept apart by hand
    fcntl = None

log = logging.getLogger("stoker")

ATTEMPT_S = 15.0     # how long one node may take to answer before another is asked
PROMPT_S = 5.0       # the same for a lease's calls: one hung node must not cost a lease
PATIENCE_S = 60.0    # how long pictures are sent and fetched before that counts as failed
LAST_WORDS_S = 10.0  # how long a draining worker tries to deliver what it owes
GOODBYE_S = 2.0      # how long its good-bye may take
MOST_ITEMS = 64      # the largest max_items and results of the contract
WHOLE_ITEMS = 64     # items in a bridge's message if the cluster cannot lease whole jobs
MAX_RESULT_BYTES = 4096
MAX_STAGE_LENGTH = 80
CLEANUP_S = 5.0      # how long an interrupted handler may take to clean up
START_S = 900.0      # how long a GPU process may take to import, to be found fit and to load
STARTS = 3           # so many starts that fail in a row end the worker
STALL_S = 600.0      # without a sign of life a picture is stuck, where the cluster names no budget
EAR_S = 20.0         # the longest that a control request is parked; a lease's life may shorten it
PAUSE_S = 0.5        # between two reports of progress, and after a control that had nothing new
REPEAT_S = 5.0       # how often unchanged progress is sent again: only the leader's memory holds it
DRAINED_S = 2.0      # how often a drained worker asks whether it may run again
OLD_S = 300.0        # a cluster without sessions or control is not asked for them again for so long: it may be upgrading
SPOOL_LIFE_S = 86400.0  # a result older than this has no lease any more
MAX_PREFETCHED = 3   # per slot: items that wait for a GPU process
MAX_UPLOADING = 4    # per slot: items in upload; at this number, no handler starts
MAX_PREFETCH_BYTES = 64 << 20  # per item: beyond this, the handler downloads the remaining inputs
MAX_LEAD_S = 5.0     # an item is leased at most this long before a GPU process should be free
OVERRUN_S = 2.0      # how much longer than forecast a prefetched item waits before it is released
LINE = "%(asctime)s %(levelname)s %(message)s"


class BadInput(Exception):
    """Raise it when the picture itself is at fault: it fails now and for good, and the user is refunded."""


class Retry(Exception):
    """Raise it when another attempt may do better. With after (seconds) the picture goes back to the queue for that long."""

    def __init__(self, message="try again", after=None):
        super().__init__(message)
        self.after = after


class OutOfMemory(Exception):
    """Raise it when memory ran out. The picture is tried again, alone; this GPU process is replaced by a fresh one.
    MemoryError and the OutOfMemoryError of torch and cupy mean the same and need not be caught."""


class ModelMissing(Exception):
    """Raise it when this machine does not have what the preset needs. Another worker gets the picture."""


class Canceled(BaseException):
    """Raised in a handler whose item was canceled, timed out or given back. Clean up in `finally` or `with`.

    Like KeyboardInterrupt, it is not caught by `except Exception`.
    """


class Unfit(Exception):
    """This machine cannot work: the fitness check failed, or the GPU process does not start. Raised by Worker.run."""


class Refused(Exception):
    """The cluster said no. code is the contract's ("LEASE_LOST"), status the HTTP status."""

    def __init__(self, status, code, message, retry_after=0.0):
        super().__init__("%s: %s (HTTP %d)" % (code, message, status))
        self.status, self.code, self.message, self.retry_after = status, code, message, retry_after


class _Permanent(Refused):
    """A rejection that every attempt at the item would get. The app sees its message."""

    def __str__(self):
        return self.message


class Unreachable(Exception):
    """No node served a call in the time it had."""


class Nodes:
    """The cluster's nodes: stays with one that answers, moves on from one that does not. Safe for threads."""

    def __init__(self, endpoints, token, ca=None):
        if not endpoints:
            raise ValueError("no endpoints: specify at least one node, such as http://10.0.0.1:8080")
        self._nodes = []
        for text in endpoints:
            parts = urllib.parse.urlsplit(text if "://" in text else "http://" + text)
            if parts.scheme not in ("http", "https") or not parts.netloc or parts.path.strip("/"):
                raise ValueError("endpoint %r: must be http://host:port, without a path" % text)
            if (parts.scheme, parts.netloc) not in self._nodes:
                self._nodes.append((parts.scheme, parts.netloc))
        self.token = token
        self._tls = ssl.create_default_context(cafile=ca) if ca or any(s == "https" for s, _ in self._nodes) else None
        self._proxies = _Proxies()
        self._lock = threading.Lock()
        self._current = random.randrange(len(self._nodes))

    def call(self, path, body, patience, attempt=ATTEMPT_S, stop=None, parked=None, trace=None):
        """POST body as JSON and return the answer's data, None for 204. Raises Refused or Unreachable.

        patience is in seconds, None for as long as it takes. stop (an Event) ends it; parked (a Parked) lets another thread
        break off the attempt that is under way. trace (a traceparent) says which trace the call is part of.
        """
        # Without ASCII escapes, a result has the size that _checked_result measured.
        text = json.dumps(body, ensure_ascii=False).encode(errors="replace")
        headers = {
            "Authorization": "Bearer " + self.token,
            "Content-Type": "application/json",
            "X-Request-Id": "w-" + uuid.uuid4().hex,
        }
        if trace:
            headers["traceparent"] = trace

        def attempt_at(node):
            with _Answer(self._connect(node, attempt), "POST", path, text, headers, parked) as answer:
                raw = answer.read()
                if answer.status == 204:
                    return None
                if answer.status // 100 != 2:
                    raise _refusal(answer, raw)
                try:
                    return json.loads(raw)["data"]
                except (KeyError, TypeError) as error:
                    raise ValueError("the response has no JSON envelope; is this a Stoker node?") from error

        return self._persist(path, self.round, attempt_at, patience, stop)

    def put(self, url, body, kind):
        """PUT bytes, or the file of a path, at a presigned URL, which every node takes."""
        is_path = isinstance(body, (str, os.PathLike))
        size = os.path.getsize(body) if is_path else len(body)
        target = urllib.parse.urlsplit(url)
        headers = {"Host": target.netloc, "Content-Length": str(size), "Content-Type": kind}

        def attempt_at(node):
            connection = self._connect(node, PATIENCE_S, target.netloc)
            connection.blocksize = 1 << 18  # the default sends a file in writes of 8 KiB
            source = open(body, "rb") if is_path else None
            try:
                with _Answer(connection, "PUT", _rest(target), source or body, headers) as answer:
                    raw = answer.read()
                    if answer.status // 100 != 2:
                        raise _refusal(answer, raw)
            finally:
                if source:
                    source.close()

        self._persist("PUT " + target.path, self._holders(target), attempt_at, PATIENCE_S, None, objects=True)

    def get(self, url, path=None):
        """GET a presigned URL: returns bytes, or streams into the file of a path. A cut download starts over."""
        target = urllib.parse.urlsplit(url)

        def attempt_at(node):
            with _Answer(self._connect(node, PATIENCE_S, target.netloc), "GET", _rest(target), None, {"Host": target.netloc}) as answer:
                if answer.status != 200:
                    raise _refusal(answer, answer.read())
                if path is None:
                    return answer.read()
                # read(n) of http.client ends silently when the connection does, so the length is checked here.
                want, got = answer.getheader("Content-Length"), 0
                with open(path, "wb") as out:
                    for block in iter(lambda: answer.read(1 << 18), b""):
                        out.write(block)
                        got += len(block)
                if want is not None and got != int(want):
                    raise ConnectionError("response truncated after %d of %s bytes" % (got, want))
                return None

        return self._persist("GET " + target.path, self._holders(target), attempt_at, PATIENCE_S, None, objects=True)

    def _persist(self, what, nodes, attempt_at, patience, stop, objects=False):
        """Visit every node at once; between rounds wait with full jitter, and never less than a Retry-After asks for."""
        until = None if patience is None else time.monotonic() + patience
        pause, last, rounds = 0.1, None, 0
        while stop is None or not stop.is_set():
            at_least = 0.0
            for node in nodes():
                try:
                    return attempt_at(node)
                except Refused as refused:
                    last = refused
                    if refused.status == 429 and refused.code == "RATE_LIMITED":
                        at_least = refused.retry_after
                        break  # it is about our pace; another node would say the same
                    if refused.status not in (502, 503, 504) and not (objects and refused.status == 500):
                        raise
                    at_least = max(at_least, refused.retry_after)
                except (OSError, http.client.HTTPException, ValueError) as error:
                    last = error
                if stop is not None and stop.is_set():
                    break  # broken off by ourselves, which is not the node's fault
                self._leave(node)
            wait = at_least * random.uniform(1, 1.25) if at_least else random.uniform(0, pause)
            pause, rounds = min(pause * 2, 4.0), rounds + 1
            if until is None and rounds % 20 == 5:
                log.warning("%s: failed on every node, retrying: %s", what, last)
            if until is not None and time.monotonic() + wait > until:
                break
            if stop is None:
                time.sleep(wait)
            else:
                stop.wait(wait)
        raise Unreachable("%s: failed on every node: %s" % (what, last))

    def round(self):
        """All nodes as (scheme, host and port), the one that served last in front."""
        with self._lock:
            return self._nodes[self._current:] + self._nodes[:self._current]

    def _leave(self, node):
        with self._lock:  # only the first of many calls that met the same dead node moves
            if self._nodes[self._current] == node:
                self._current = (self._current + 1) % len(self._nodes)

    def _holders(self, target):
        """Who may serve a presigned URL. The signature covers the Host header, and nodes accept each other's: the same URL is
        dialled at another node with its own Host. A host that is no node (an outside S3) is dialled as it is written."""
        if any(netloc == target.netloc for _, netloc in self._nodes):
            return self.round
        return lambda: [(target.scheme, target.netloc)]

    def _connect(self, node, timeout, signed_host=None):
        scheme, netloc = node
        proxy = self._proxies.proxy_for(scheme, netloc)
        address = proxy.address if proxy else netloc
        if scheme == "https":
            connection = http.client.HTTPSConnection(address, timeout=timeout, context=self._tls)
        elif proxy and signed_host in (None, netloc):
            return _ForwardedConnection(proxy, netloc, timeout)
        else:
            # A forwarding proxy rewrites the Host header, so a URL that was signed for another node
            # needs a tunnel as well.
            connection = http.client.HTTPConnection(address, timeout=timeout)
        if proxy:
            connection.set_tunnel(netloc, headers=proxy.headers)
        return connection


class _Proxy:
    """An HTTP proxy, from a URL such as http://user:password@proxy:3128."""

    def __init__(self, url):
        parts = urllib.parse.urlsplit(url if "://" in url else "http://" + url)
        if parts.scheme != "http" or not parts.hostname:
            raise ValueError("only http:// proxies are supported")
        self.host = parts.hostname
        self.address = ("[%s]:%d" if ":" in self.host else "%s:%d") % (self.host, parts.port or 80)
        self.headers = {}
        if parts.username is not None:
            login = urllib.parse.unquote_to_bytes("%s:%s" % (parts.username, parts.password or ""))
            self.headers["Proxy-Authorization"] = "Basic " + base64.b64encode(login).decode()


class _Proxies:
    """The proxies that http_proxy, https_proxy and no_proxy select, in lowercase or uppercase."""

    def __init__(self):
        settings = urllib.request.getproxies_environment()
        self._exceptions = [entry.strip() for entry in settings.get("no", "").split(",") if entry.strip()]
        self._by_scheme = {}
        for scheme in settings.keys() & {"http", "https"}:
            try:
                self._by_scheme[scheme] = _Proxy(settings[scheme])
            except ValueError:  # the error could quote the password
                log.warning("ignoring %s_proxy: it must have the form http://[user:password@]host:port", scheme)

    def proxy_for(self, scheme, netloc):
        """Return the proxy for a server, or None to connect directly."""
        proxy = self._by_scheme.get(scheme)
        if not proxy:
            return None
        host = urllib.parse.urlsplit("//" + netloc).hostname
        if _is_loopback(host) and not _is_loopback(proxy.host):
            return None  # a proxy on another host would connect to itself
        for entry in self._exceptions:
            if _in_network(host, entry):
                return None
            if urllib.request.proxy_bypass_environment(netloc, {"no": entry.replace("*.", ".", 1)}):
                return None
        return proxy


def _is_loopback(host):
    return host == "localhost" or _in_network(host, "127.0.0.0/8") or _in_network(host, "::1")


def _in_network(host, network):
    try:
        return ipaddress.ip_address(host) in ipaddress.ip_network(network, strict=False)
    except ValueError:
        return False


class _ForwardedConnection(http.client.HTTPConnection):
    """Plain HTTP through a forwarding proxy, which expects absolute URLs."""

    def __init__(self, proxy, netloc, timeout):
        super().__init__(proxy.address, timeout=timeout)
        self._origin, self._proxy_headers = "http://" + netloc, proxy.headers

    def request(self, method, url, body, headers):
        super().request(method, self._origin + url, body, {**headers, **self._proxy_headers})


class Parked:
    """The connection of a long poll, so that a drain can break it off instead of waiting for it."""

    def __init__(self):
        self._lock = threading.Lock()
        self._socket = None
        self._broken = False

    def hold(self, sock):
        with self._lock:
            if self._broken:
                raise ConnectionError("draining")
            self._socket = sock

    def drop(self):
        with self._lock:
            self._socket = None

    def break_off(self):
        with self._lock:
            self._broken = True
            if self._socket is not None:
                try:
                    self._socket.shutdown(socket.SHUT_RDWR)  # wakes the thread that reads it
                except OSError:
                    pass  # it is closed already, which is what we want


class _Answer:
    """One request and its answer on a connection of their own, closed at the end of the with block."""

    def __init__(self, connection, method, path, body, headers, parked=None):
        self._c, self._parked = connection, parked
        self._request = (method, path, body, headers)

    def __enter__(self):
        try:
            self._c.connect()
            if self._parked:
                self._parked.hold(self._c.sock)
            try:
                self._c.request(*self._request)
            except (BrokenPipeError, ConnectionResetError):
                # A node that refuses a body (too large, expired) may close before all of it is sent; its answer says why.
                try:
                    return self._c.getresponse()
                except (OSError, http.client.HTTPException):
                    pass
                raise
            return self._c.getresponse()
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_):
        if self._parked:
            self._parked.drop()
        self._c.close()


def _rest(target):
    return target.path + ("?" + target.query if target.query else "")


def _refusal(answer, raw):
    """Read the envelope's error; what stands in front of a node answers in its own words and keeps its status."""
    code, message = "HTTP_%d" % answer.status, answer.reason
    try:
        error = json.loads(raw)["error"]
        code, message = error["code"], error["message"]
    except (ValueError, KeyError, TypeError):
        s3_error = dict(re.findall(r"<(Code|Message)>([^<]*)</", raw[:4096].decode(errors="replace")))
        code, message = s3_error.get("Code", code), html.unescape(s3_error.get("Message", message))
    return Refused(answer.status, code, message, _seconds(answer.getheader("Retry-After") or ""))


def _seconds(text):
    """A Retry-After in either of its forms, seconds or a date; 0 for none."""
    date = email.utils.parsedate_tz(text)
    if date:
        return max(email.utils.mktime_tz(date) - time.time(), 0.0)
    return float(text) if text.isdigit() else 0.0


class Context:
    """One item: its parameters, inputs and outputs. Your function gets it as its only argument."""

    def __init__(self, nodes, message, item, tell, ended):
        self._nodes, self._tell, self._ended = nodes, tell, ended
        self._percent, self._stage, self._signed, self._waited = 0, "", 0.0, 0.0
        self._preview_key = None
        self._staging = None                         # set if the item is pipelined
        self.message = message                       #: the whole lease, as the contract describes it
        self.job_id, self.user_id = message["job_id"], message.get("user_id")
        self.preset = message.get("preset")          #: as "interior"
        self.params = message.get("params") or {}    #: validated, and with defaults filled in
        self.plan = message.get("plan")              #: the user's plan, such as "free"
        self.output_template = message.get("output_template")  #: the ID that the app chose, or None
        self.concepts = message.get("concepts") or {}  #: {"Wall": {"action": "recolor", "value": "#88aacc"}}
        self.protect = message.get("protect") or []  #: regions that must not be touched
        self.attempt = message.get("attempt", 1)     #: 1 the first time
        self.idx = item["idx"]                       #: the picture's place in its job
        self.item = item                             #: input_key, output_key, preview_key and their presigned *_url
        self.result = {}                             #: fill it with up to 4 KiB of JSON for the app
        self._files = {role: _files_by_name(item, role) for role in ("input", "output")}
        self.inputs = list(self._files["input"])     #: the names of the inputs that have a file
        self.outputs = list(self._files["output"])   #: the names of the outputs

    def download(self, path=None, *, name=None):
        """Return an input as bytes, or stream it into the file at path. The default is the first input."""
        name, url = self._only_file("input", name)
        return self._get(name, url, path)

    def download_all(self, name):
        """Return all files of an input that the job's items share, as a list of bytes."""
        return [self._get(name, url, None) for url in self._files["input"].get(name, [])]

    def image(self, name=None):
        """Return an input as an upright Pillow image. Raises BadInput if Pillow cannot decode it."""
        return _decode_image(self.download(name=name), name or self.inputs[0])

    def images(self, name):
        """Return all files of an input that the job's items share, as a list of Pillow images."""
        return [_decode_image(data, name) for data in self.download_all(name)]

    def upload_output(self, body, kind=None, *, name=None):
        """Store an output: bytes, a file path or a Pillow image. The default is the first output.

        kind is the media type. It selects the format of a Pillow image (default: PNG). Other
        images are recognized by their content.

        You may change or delete body as soon as this returns. With pipeline=True, a copy is
        uploaded after the handler has returned.
        """
        name, url = self._only_file("output", name)
        self._put(name, url, body, kind, "image/png")

    def upload_preview(self, body, kind=None):
        """Store the preview that job lists show. A Pillow image is shrunk to 400 pixels."""
        if _is_pillow_image(body):
            body = body.copy()
            body.thumbnail((400, 400))
        self._put("preview", self.item["preview_url"], body, kind, "image/jpeg")
        self._preview_key = self.item["preview_key"]

    def progress(self, percent=None, stage=None):
        """Report a percentage, a stage such as "denoising", or both. Call it as often as you like.

        The app sees both, and what you leave out stays as it was. It also resets the stall timer.
        """
        percent = self._percent if percent is None else min(max(int(percent), 0), 100)
        stage = self._stage if stage is None else str(stage)[:MAX_STAGE_LENGTH]
        if (percent, stage) != (self._percent, self._stage):
            self._percent, self._stage = percent, stage
            self._tell("percent", percent, stage)
        self._sign()

    def check_canceled(self):
        """Raise Canceled if canceled() is true. Call it between steps to keep the model loaded after a cancel."""
        if self.canceled():
            raise Canceled()

    def canceled(self):
        """True when the work is in vain: the user canceled, the lease was lost, or the worker drains. Return soon then, and the
        process with its warm model lives on; what you return is not counted any more."""
        self._sign()
        return self._ended.is_set()

    def loaded(self, *presets):
        """Say which presets' models are warm in this process, all of them, whenever that changes. Unless told, the worker takes
        a preset for warm once a picture of it was made here."""
        self._tell("loaded", [str(p) for p in presets])

    def _only_file(self, role, name):
        """Return the name and the URL of an input or an output that has one file."""
        files = self._files[role]
        name = next(iter(files), None) if name is None else name
        if name not in files:
            wanted = role if name is None else "%s %r" % (role, name)
            raise LookupError("preset %r has no %s; its %ss are %s" % (self.preset, wanted, role, list(files)))
        if len(files[name]) > 1:
            raise LookupError("input %r has %d files; use download_all() or images()" % (name, len(files[name])))
        return name, files[name][0]

    def _get(self, name, url, path):
        try:
            with self._elsewhere():
                if self._staging and url in self._staging.inputs:
                    with contextlib.suppress(OSError):  # then download it, which raises what applies
                        return self._staging.read_input(url, path)
                return self._nodes.get(url, path)
        except Refused as refused:
            if refused.code != "NoSuchKey":
                raise
            raise _Permanent(refused.status, refused.code, 'input "%s" no longer exists' % name) from refused

    def _put(self, name, url, body, kind, default_kind):
        body, kind = _encode_body(body, kind, default_kind)
        limit = self.message.get("max_output")
        if limit and _size_of(body) > limit:
            raise _Permanent(400, "EntityTooLarge", _too_large(name, body) + "limits.max_output is %d bytes" % limit)
        with self._elsewhere():
            deferred = self._staging and self._staging.defers_uploads and self._staging.add_output(name, url, body, kind)
            if not deferred:
                _upload(self._nodes, name, url, body, kind)

    def _sign(self):
        now = time.monotonic()
        if now - self._signed > 0.25:
            self._signed = now
            self._tell("alive")

    @contextlib.contextmanager
    def _elsewhere(self):
        """Time on the network is no time on the GPU."""
        self._sign()
        began = time.monotonic()
        try:
            yield
        finally:
            self._waited += time.monotonic() - began
            self._sign()


class _Staging:
    """The files of a pipelined item, in a directory that the supervisor and a GPU process share."""

    def __init__(self, directory: str, defers_uploads: bool) -> None:
        self.directory, self.defers_uploads = directory, defers_uploads
        self.inputs: dict[str, str] = {}                    # path by URL
        self.outputs: dict[str, tuple[str, str, str]] = {}  # (name, path, media type) by URL

    def fetch_inputs(self, nodes: Nodes, item: dict, abandoned: threading.Event) -> None:
        size = 0
        for url in itertools.chain.from_iterable(_files_by_name(item, "input").values()):
            if size >= MAX_PREFETCH_BYTES or abandoned.is_set():
                return
            path = self._new_path()
            nodes.get(url, path)
            size += os.path.getsize(path)
            self.inputs = {**self.inputs, url: path}  # another thread may be pickling the old dict

    def read_input(self, url: str, path: str | None) -> bytes | None:
        if path is not None:
            shutil.copyfile(self.inputs[url], path)
            return None
        with open(self.inputs[url], "rb") as source:
            return source.read()

    def add_output(self, name: str, url: str, body: bytes | str, kind: str) -> bool:
        """Copy an output for a later upload. Returns False if that failed, as on a full disk."""
        replaced = self.outputs.pop(url, None)
        if replaced:
            _unlink(replaced[1])
        try:
            path = self._new_path()
            if isinstance(body, (bytes, bytearray)):
                with open(path, "wb") as out:
                    out.write(body)
            else:
                shutil.copyfile(body, path)
        except OSError as error:
            log.warning('uploading output "%s" in the handler, because it cannot be copied: %s', name, error)
            return False
        self.outputs[url] = (name, path, kind)
        return True

    def _new_path(self) -> str:
        with contextlib.suppress(FileExistsError):
            os.mkdir(self.directory, 0o700)
        return os.path.join(self.directory, uuid.uuid4().hex)


def _upload(nodes: Nodes, name: str, url: str, body: bytes | str, kind: str) -> None:
    try:
        nodes.put(url, body, kind)
    except Refused as refused:
        if refused.code != "EntityTooLarge" and refused.status != 413:  # 413 is a proxy's limit
            raise
        raise _Permanent(refused.status, refused.code, _too_large(name, body) + refused.message) from refused


def _size_of(body: bytes | str) -> int:
    return len(body) if isinstance(body, (bytes, bytearray)) else os.path.getsize(body)


def _too_large(name: str, body: bytes | str) -> str:
    return 'output "%s" is too large at %d bytes: ' % (name, _size_of(body))


def _files_by_name(item, role):
    """Return {name: [url]} for the inputs or the outputs of a leased item."""
    files = item.get(role + "s")
    if files is None:  # the preset declares none
        return {"image": [item.get(role + "_url")]}
    by_name = {}
    for file in files:
        by_name.setdefault(file["name"], []).append(file["url"])
    return by_name


def _decode_image(data, name):
    from PIL import Image, ImageOps  # optional: only image() and images() need Pillow
    try:
        image = Image.open(io.BytesIO(data))
        image.load()
        return ImageOps.exif_transpose(image)
    except (OSError, ValueError, SyntaxError, Image.DecompressionBombError) as error:
        raise BadInput('input "%s" cannot be decoded as an image' % name) from error


def _is_pillow_image(body):
    return hasattr(body, "save") and hasattr(body, "getbands")


def _encode_body(body, kind, default_kind):
    """Return bytes or a path to upload, and their media type."""
    if _is_pillow_image(body):
        kind, encoded = kind or default_kind, io.BytesIO()
        if kind == "image/jpeg" and body.mode not in ("RGB", "L"):
            body = body.convert("RGB")
        body.save(encoded, kind.partition("/")[2].upper(), quality=92, icc_profile=body.info.get("icc_profile"))
        return encoded.getvalue(), kind
    if isinstance(body, (str, os.PathLike)):
        with open(body, "rb") as source:
            return body, kind or _media_type(source.read(12), default_kind)
    if isinstance(body, io.BytesIO):
        body = body.getvalue()
    if not isinstance(body, (bytes, bytearray)):
        if getattr(body, "ndim", 1) > 1 and min(body.shape[:2]) > 1:
            raise TypeError("cannot upload raw pixels; pass PIL.Image.fromarray(array) or encoded bytes")
        body = memoryview(body).tobytes()
    return body, kind or _media_type(body[:12], default_kind)


def _media_type(head, default):
    for pattern, kind in ((rb"\x89PNG", "image/png"), (rb"\xff\xd8\xff", "image/jpeg"),
                          (rb"RIFF....WEBP", "image/webp"), (rb"GIF8", "image/gif")):
        if re.match(pattern, head, re.DOTALL):
            return kind
    return default


def _checked_result(result):
    """Return a handler's result as plain JSON values, or raise a permanent error."""
    def plain(value):
        if hasattr(value, "tolist"):  # a scalar or an array of NumPy or PyTorch
            return value.tolist()
        raise TypeError("%s is not a JSON type" % type(value).__name__)

    try:
        if not isinstance(result, dict):
            raise TypeError("it must be a dict")
        text = json.dumps(result, default=plain, allow_nan=False, ensure_ascii=False, separators=(",", ":")).encode()
    except (TypeError, ValueError) as error:
        raise _Permanent(400, "VALIDATION_FAILED", "the result is not a JSON object: %s" % error) from error
    if len(text) > MAX_RESULT_BYTES:
        raise _Permanent(400, "VALIDATION_FAILED", "the result has %d bytes, and the limit is %d; "
                         "upload it as an output instead" % (len(text), MAX_RESULT_BYTES))
    return json.loads(text)


def bridge(process_job):
    """Run an existing process_job(message), plain or async, unchanged; a function, or "module:function".

    It gets the whole message and posts its own callbacks to message["callback_url"], with its X-Callback-Secret, as it always
    did; that URL names the lease, so callbacks of a worker that lost it are refused. Meanwhile the lease is renewed. Pictures
    it did not report when it returns or raises go back to the queue, which counts an attempt.

    Where it reads and writes the message's pictures with boto3, those requests go to the nodes, signed with the worker's token,
    whatever endpoint, bucket and keys its client was made with. All else that it does with boto3 stays as it is.

    A message has a whole job, unless you set the worker's slots. If a retry lacks the job's first item, a function that uses
    boto3 gets that item in front again, because it may take its masks from it. What it uploads for that item is discarded.

    >>> Worker(endpoints, token).run(bridge("mymodule:process_job"))
    """
    return _Bridge(process_job)


class _Bridge:
    """A process_job that can be sent to another process."""

    whole_lease = True
    whole_job = False  # set by the worker unless it has a number of slots

    def __init__(self, process_job):
        self.process_job = process_job

    def resolve(self):
        _Detour.open()  # before its module is imported, which may make a client at once
        self.process_job = _resolve(self.process_job)
        return self

    def __call__(self, message, nodes):
        """Return the reason with which the unreported items are released."""
        reference = _reference_item(message) if self.whole_job and "boto3" in sys.modules else None
        _Detour.lead(message, nodes, reference)
        try:
            self._call_with_reference(message, reference)
        except Exception:
            if not _Detour.failed_item:
                raise
            log.exception("job %s: process_job stopped after an output was too large", message["job_id"])
            return "preempted"  # neither the other items nor this worker are at fault
        return "not reported"

    def _call_with_reference(self, message, reference):
        if reference:
            try:
                return self._call(dict(message, items=[reference] + message["items"]))
            except KeyError as error:
                if error.args not in (("input_url",), ("output_url",), ("preview_url",)):
                    raise  # otherwise it uses presigned URLs, which the reference item lacks
        return self._call(message)

    def _call(self, message):
        result = self.process_job(message)
        if inspect.isawaitable(result):
            async def finish():
                return await result
            asyncio.run(finish())


def _reference_item(message):
    """Return the keys of the job's first item if the message lacks it, otherwise None."""
    first = message["items"][0]
    if first["idx"] == 0 or "inputs" in first:  # presets that declare inputs are not the legacy system's
        return None
    reference = {"idx": 0}
    for field in ("input_key", "output_key", "preview_key"):
        reference[field] = re.sub(r"/\d+(?=[._][^/]*$)", "/0", first[field])
    return reference


class _Detour:
    """Leads boto3's requests for the pictures of the message in work to the nodes."""

    _nodes, _fence, _pictures = None, 0, {}  # the parts of a URL by the picture's key
    _lease_id, _outputs = None, {}           # the item's index by the output's key
    _discarded = set()                       # the output keys of the reference item
    failed_item = False                      # whether an output of this message was too large

    @classmethod
    def open(cls):
        """Have every client that is made from now on ask here."""
        with contextlib.suppress(ImportError):
            from botocore import handlers
            os.environ.setdefault("AWS_MAX_ATTEMPTS", "7")  # half a minute: it may take an error for the picture's fault
            if ("before-call.s3", cls._prepare) not in handlers.BUILTIN_HANDLERS:
                handlers.BUILTIN_HANDLERS.append(("before-call.s3", cls._prepare))
                handlers.BUILTIN_HANDLERS.append(("request-created.s3", cls._sign, handlers.REGISTER_LAST))
                handlers.BUILTIN_HANDLERS.append(("after-call.s3", cls._check_response))

    @classmethod
    def lead(cls, message, nodes, reference=None):
        urls, outputs = {}, {}
        for item in message["items"]:
            written = [(item.get(kind + "_key"), item.get(kind + "_url")) for kind in ("output", "preview")]
            written += [(file["key"], file["url"]) for file in item.get("outputs") or []]
            urls.update(written)
            urls[item.get("input_key")] = item.get("input_url")
            urls.update((file["key"], file["url"]) for file in item.get("inputs") or [])
            outputs.update((key, item["idx"]) for key, _ in written if key)
        cls._discarded = set()
        if reference:
            first = message["items"][0]
            urls[reference["input_key"]] = first["input_url"].replace(first["input_key"], reference["input_key"])
            cls._discarded = {reference["output_key"], reference["preview_key"]}
        here = urllib.parse.urlsplit(message["callback_url"]).netloc
        parts = {key: urllib.parse.urlsplit(url) for key, url in urls.items() if url}
        cls._pictures = {key: url for key, url in parts.items() if url.netloc == here}  # else they are in a store outside
        cls._nodes, cls._fence, cls._lease_id = nodes, message.get("fence"), message["lease_id"]
        cls._outputs, cls.failed_item = outputs, False

    @staticmethod
    def _key_in(url, keys):
        """Return the one of keys that a request names, with its bucket in the path or in the host's name."""
        path = urllib.parse.unquote(urllib.parse.urlsplit(url).path).lstrip("/")
        return next((key for key in (path, path.partition("/")[2]) if key in keys), None)

    @classmethod
    def _picture(cls, url):
        return cls._pictures.get(cls._key_in(url, cls._pictures))

    @classmethod
    def _check_response(cls, http_response, parsed, **_):
        """Fail an item whose output is too large, before the function can ask for a retry."""
        key = cls._key_in(http_response.url or "", cls._outputs)
        error = parsed.get("Error") or {}
        if not key or error.get("Code") != "EntityTooLarge":
            return
        result = dict(_failed("bad_input", "the output is too large: %s" % error.get("Message")), idx=cls._outputs[key])
        try:
            cls._nodes.call(_lease_path(cls._lease_id, "results"), {"results": [result]}, PATIENCE_S, PROMPT_S)
            cls.failed_item = True
        except (Refused, Unreachable) as problem:
            log.warning("failed to report an output that is too large: %s", problem)

    @classmethod
    def _prepare(cls, params, **_):
        """Return a response in place of the server's for an upload that is discarded, otherwise None."""
        if params["method"] in ("PUT", "POST", "DELETE") and cls._key_in(params["url"], cls._discarded):
            from botocore.awsrequest import AWSResponse
            return AWSResponse(params["url"], 200, {}, None), {"ETag": '"discarded"', "UploadId": "discarded"}
        # The client may believe that its connection is encrypted, and put a checksum behind the body for that.
        checksum = params["context"].get("checksum", {}).get("request_algorithm")
        if isinstance(checksum, dict) and cls._picture(params["url"]):
            checksum["in"] = "header"
        return None

    @classmethod
    def _sign(cls, request, operation_name, **_):
        """Called for every attempt; each goes to the next node."""
        picture = cls._picture(request.url)
        if not picture:
            return
        from botocore import auth, credentials
        nodes, attempt = cls._nodes.round(), request.context.get("retries", {}).get("attempt", 1)
        scheme, netloc = nodes[(attempt - 1) % len(nodes)]
        query = urllib.parse.urlsplit(request.url).query
        if operation_name == "PutObject" and cls._fence:
            query += ("&" if query else "") + "x-stoker-fence=%d" % cls._fence
        request.url = urllib.parse.urlunsplit((scheme, netloc, picture.path, query, ""))
        del request.headers["Host"]
        request.headers["Host"] = picture.netloc  # a name that the cluster goes by
        auth.S3SigV4Auth(credentials.Credentials(cls._nodes.token, cls._nodes.token), "s3", "auto").add_auth(request)


def _resolve(function):
    """What "module:function" names; a function is itself."""
    if isinstance(function, _Bridge):
        return function.resolve()
    if not isinstance(function, str):
        return function
    module, _, name = function.partition(":")
    if not name:
        raise ValueError("%r: must be module:function" % function)
    return getattr(importlib.import_module(module), name)


# ---- processes -------------------------------------------------------------------------------------------------------------

_SPAWN = multiprocessing.get_context("spawn")
_MAIN = threading.Lock()


@contextlib.contextmanager
def _starting(needs_main):
    """Start a process within. A spawned process runs the program's main file anew, which may load a model at its top; only one
    whose function lives there may do that."""
    with _MAIN:
        main = sys.modules["__main__"]
        if not needs_main:
            sys.modules["__main__"] = types.ModuleType("__main__")
        try:
            yield
        finally:
            sys.modules["__main__"] = main


def _settle_in(parent, own_group):
    """Begin as a child process: signals are for the supervisor, whose end is ours."""
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, _Interruption.on_signal)  # not SIG_IGN, which programs started from here would inherit
    _restore_signals_after_fork()
    if own_group:
        with contextlib.suppress(OSError, AttributeError):
            os.setpgid(0, 0)  # so that what it starts is killed with it
    if sys.platform == "linux":
        with contextlib.suppress(ImportError, OSError, AttributeError, ValueError):
            import ctypes
            ctypes.CDLL(None, use_errno=True).prctl(1, signal.SIGKILL, 0, 0, 0)  # PR_SET_PDEATHSIG
    if os.name == "posix" and os.getppid() != parent:
        os._exit(0)


def _restore_signals_after_fork():
    """Give forked children the default signal handlers. multiprocessing ends its workers with SIGTERM."""
    if not hasattr(os, "register_at_fork"):
        return
    defaults = {signal.SIGTERM: signal.SIG_DFL, signal.SIGINT: signal.default_int_handler}
    forking = threading.local()

    def block():  # otherwise a signal that arrives before restore() would be lost
        forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, defaults)

    def unblock():
        signal.pthread_sigmask(signal.SIG_SETMASK, forking.mask)

    def restore():
        for number, default in defaults.items():
            if signal.getsignal(number) is _Interruption.on_signal:
                signal.signal(number, default)
        unblock()

    os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=restore)


class _Interruption:
    """Raises Canceled in the main thread of a GPU process. A signal also ends a blocking system call."""

    running = None    # the key of the task whose handler is running
    requested = None  # the key of the task to interrupt
    happened = False

    @classmethod
    def request(cls, key):
        cls.requested = key
        if hasattr(signal, "pthread_kill"):
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        else:
            _thread.interrupt_main()

    @staticmethod
    def on_signal(*_):
        """Ignore all other signals, which are meant for the supervisor."""
        state = _Interruption
        if state.running is not None and state.running == state.requested and not state.happened:
            state.happened = True
            raise Canceled()


def _kill_group(process):
    """Kill a GPU process and everything that it started, also if the process itself is already dead."""
    if os.name == "posix":
        with contextlib.suppress(OSError):
            os.killpg(process.pid, signal.SIGKILL)
    elif process.is_alive():
        with contextlib.suppress(OSError):
            subprocess.run(["taskkill", "/F", "/T", "/PID", str(process.pid)], capture_output=True)
    with contextlib.suppress(OSError):
        process.kill()  # it may not have created its group yet


def _start_watchdog(group):
    """Start a shell that kills a process group if the supervisor dies. Returns None without /bin/sh."""
    script = "trap '' HUP INT TERM; read line; kill -s KILL -- -%d" % group
    try:
        return subprocess.Popen(["/bin/sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                                stderr=subprocess.DEVNULL, start_new_session=True)
    except OSError:
        return None


class _Port:
    """One end of a pipe that several threads may send on."""

    def __init__(self, connection):
        self._connection, self._lock = connection, threading.Lock()

    def send(self, *message):
        """False if nobody listens any more, of which the reader hears as well."""
        try:
            with self._lock:
                self._connection.send(message)
            return True
        except (OSError, ValueError):
            return False

    def close(self):
        with self._lock:
            self._connection.close()


# ---- the GPU process -------------------------------------------------------------------------------------------------------

def _gpu_process(connection, spec, isolated):
    """Work off what the supervisor sends: ("work", key, message, item, staging), ("cancel", key), ("interrupt", key), ("stop",).

    It says ("ready", presets) or ("unfit", text) or ("broken", text), then for each piece of work ("began", key), any number of
    ("alive", key), ("percent", key, n, stage), ("loaded", key, presets), and ("ended", key, outcome).
    """
    if isolated:
        _settle_in(spec["parent"], own_group=True)
        if spec["level"] is not None:
            logging.basicConfig(level=spec["level"], format=spec["format"])
    port = _Port(connection)
    handler = _make_ready(port, spec)
    if handler:
        _work_off(port, connection, handler, Nodes(spec["endpoints"], spec["token"], spec["ca"]), isolated)
    elif not isolated:
        port.close()


def _make_ready(port, spec):
    what = "import failed"
    try:
        functions = pickle.loads(spec["functions"]) if isinstance(spec["functions"], bytes) else spec["functions"]
        handler, fitness, setup = [_resolve(function) for function in functions]
        if fitness:
            what = "fitness"
            verdict = fitness()
            if verdict is False or (isinstance(verdict, str) and verdict):
                port.send("unfit", verdict or "the fitness check failed")
                return None
        what = "setup failed"
        presets = setup() if setup else None
    except Exception as error:
        port.send("unfit" if what == "fitness" else "broken",
                  _clip(error) if what == "fitness" else "%s: %s" % (what, _clip("%s: %s" % (type(error).__name__, error))),
                  traceback.format_exc())
        return None
    port.send("ready", list(presets) if isinstance(presets, (list, tuple, set)) else [])
    return handler


def _work_off(port, connection, handler, nodes, isolated):
    work, ended = queue.SimpleQueue(), {}

    def listen():
        with contextlib.suppress(EOFError, OSError):
            while True:
                verb, *rest = connection.recv()
                if verb == "work":
                    ended[rest[0]] = threading.Event()
                    work.put(rest)
                elif verb == "cancel":
                    ended.get(rest[0], threading.Event()).set()
                elif verb == "interrupt":
                    _Interruption.request(rest[0])
                elif verb == "stop":
                    work.put(None)
        if isolated:
            os._exit(0)  # the supervisor is gone
        port.close()  # only here: the number of a closed pipe that is still read may be another one's the next moment
        for event in list(ended.values()):
            event.set()
        work.put(None)

    threading.Thread(target=listen, daemon=True).start()
    while True:
        task = work.get()
        if task is None:
            return
        key, message, item, staging = task
        outcome = _work(port, handler, nodes, key, message, item, ended[key], staging)
        del ended[key]
        if not port.send("ended", key, outcome) or outcome.get("spoiled"):
            return


def _work(port, handler, nodes, key, message, item, ended, staging):
    """Run the function once. The outcome is {"result"} for a picture that ended, {"reason", "after"} for work to be given back."""
    port.send("began", key)
    began, context, outcome = time.monotonic(), None, {}
    try:
        try:
            _Interruption.running = key
            if item is None:
                # What its callbacks made final is no longer there to be given back.
                outcome = {"reason": handler(message, nodes)}
            else:
                context = Context(nodes, message, item, lambda verb, *rest: port.send(verb, key, *rest), ended)
                context._staging = staging
                outcome = {"result": _done(context, handler(context))}
                if staging and staging.defers_uploads:
                    outcome["uploads"] = staging.outputs
        finally:
            _Interruption.running = None
    except (Exception, Canceled) as error:
        outcome = _outcome_of(error, whole=item is None)
        if context and context.result and outcome.get("result", {}).get("cause") == "bad_input":
            with contextlib.suppress(_Permanent):
                outcome["result"]["result"] = _checked_result(context.result)
    if _Interruption.happened:
        outcome["spoiled"] = True  # the model was stopped at an arbitrary point
    if "result" in outcome:
        on_gpu = time.monotonic() - began - (context._waited if context else 0)
        outcome["result"].setdefault("gpu_ms", max(int(on_gpu * 1000), 0))
        outcome["busy_s"] = on_gpu
    return outcome


def _done(context, returned):
    """Return the report for an item whose handler has returned."""
    returned = returned if isinstance(returned, dict) else {}
    report = {"status": "done"}
    if "output_key" in returned or "outputs" not in context.item:  # otherwise the cluster publishes all uploads
        report["output_key"] = returned.get("output_key", context.item["output_key"])
    preview = returned.get("preview_key", context._preview_key)
    if preview:
        report["preview_key"] = preview
    if "gpu_ms" in returned:
        report["gpu_ms"] = int(returned["gpu_ms"])
    if context.result not in ({}, None):
        report["result"] = _checked_result(context.result)
    return report


def _outcome_of(error, whole):
    error = _permanent_cause(error) or error
    if isinstance(error, Retry) and error.after is not None:
        return {"reason": "retry: " + _clip(error), "after": error.after}
    cause, spoiled = _cause(error)
    outcome = {"spoiled": spoiled}
    if cause == "transient" and not isinstance(error, (Retry, Canceled)):
        outcome["trace"] = traceback.format_exc()  # a defect until somebody says otherwise
    if whole:
        outcome["reason"] = cause if cause in ("oom", "model_missing") else "failed: " + _clip(error)
    else:
        outcome["result"] = _failed(cause, error)
    return outcome


def _permanent_cause(error):
    """Return the permanent rejection that an error was raised from, or None."""
    while error is not None and not isinstance(error, _Permanent):
        error = error.__cause__
    return error


def _cause(error):
    """The contract's cause, and whether the process is spoiled by it."""
    if isinstance(error, (BadInput, _Permanent)):
        return "bad_input", False
    if isinstance(error, ModelMissing):
        return "model_missing", False
    if isinstance(error, Retry):
        return "transient", False
    link = error
    while link is not None:
        names, text = {c.__name__ for c in type(link).__mro__}, str(link)
        if names & {"MemoryError", "OutOfMemory", "OutOfMemoryError", "ResourceExhaustedError"} or re.search(
                r"CUDA(?: error:)? out of memory|CUDA_ERROR_OUT_OF_MEMORY|CUBLAS_STATUS_ALLOC_FAILED|RESOURCE_EXHAUSTED", text):
            return "oom", True
        if "CUDA error" in text:  # an illegal access or an assert: every later call in this process fails too
            return "transient", True
        link = link.__cause__
    return "transient", False


def _failed(cause, error):
    return {"status": "failed", "error": _clip(error), "retryable": cause != "bad_input", "cause": cause}


def _clip(error):
    return (str(error) or type(error).__name__)[:400]


# ---- the spool -------------------------------------------------------------------------------------------------------------

class _Spool:
    """Results that are not acknowledged yet, one file each, synced with its folder: it outlives the process and a power cut.

    A directory belongs to one running worker, by a lock that ends with its process. Another worker of the same cluster takes over
    the files of one that is gone. The name carries a digest of the token: leases of another cluster may have the same ids.
    """

    def __init__(self, root, token, worker_id):
        user = os.getuid() if hasattr(os, "getuid") else 0
        self._root = root or os.path.join(tempfile.gettempdir(), "stoker-worker-%d" % user)
        self._cluster = hashlib.sha256(token.encode()).hexdigest()[:12] + "-"
        self._serials, self._lock, self._folder = itertools.count(1), None, None
        name = self._cluster + re.sub(r"[^A-Za-z0-9._-]", "_", worker_id)[:80]
        try:
            os.makedirs(self._root, mode=0o700, exist_ok=True)
            if not root and os.stat(self._root).st_uid != user:
                raise OSError("the directory belongs to another user")
            for folder in (name, "%s-%d" % (name, os.getpid())):  # the second if another worker has our name
                self._lock = self._seize(folder)
                if self._lock:
                    self._folder = os.path.join(self._root, folder)
                    return
            raise OSError("the directory is in use by another worker")
        except OSError as error:
            log.warning("results are kept in memory only, because %s cannot be used: %s", self._root, error)

    def put(self, lease_id, job_id, result):
        """Keep a result and return (name, record), to be sent; the name is None if it could not be written."""
        record = {"lease_id": lease_id, "job_id": job_id, "at": time.time(), "result": result}
        serial = next(self._serials)  # upload threads call this too
        if self._folder is None:
            return "#%d" % serial, record
        path = os.path.join(self._folder, "%d-%d.json" % (time.time_ns(), serial))
        try:
            with open(path + ".new", "w") as out:
                json.dump(record, out)
                out.flush()
                os.fsync(out.fileno())
            os.replace(path + ".new", path)
            _sync_folder(self._folder)
        except OSError as error:
            log.error("a result is kept in memory only: %s", error)
        return path, record

    def leftovers(self):
        """{path: record} of what workers that are gone did not deliver, ourselves included; the files are ours now."""
        found = {}
        if self._folder is None:
            return found
        for folder in sorted(os.listdir(self._root)):
            if not folder.startswith(self._cluster):
                continue
            theirs = os.path.join(self._root, folder)
            mine = theirs == self._folder
            lock = self._lock if mine else self._seize(folder)
            if not lock:
                continue  # its worker lives
            try:
                for name in sorted(os.listdir(theirs)):
                    self._take(theirs, name, found)
                if not mine:
                    shutil.rmtree(theirs, ignore_errors=True)
            finally:
                if not mine:
                    lock.close()
        return found

    def staging_directory(self) -> str | None:
        """Return an empty directory for pipelined files, or None. Removes what a crash left in it."""
        if self._folder is None:
            return None
        path = os.path.abspath(os.path.join(self._folder, "staging"))  # a handler may change its directory
        shutil.rmtree(path, ignore_errors=True)
        with contextlib.suppress(OSError):  # the transfers then fall back to the handler's thread
            os.mkdir(path, 0o700)
        return path

    def close(self):
        if self._lock:
            self._lock.close()

    def _take(self, folder, name, found):
        path = os.path.join(folder, name)
        if not name.endswith(".json"):
            if name.endswith(".new"):
                _unlink(path)  # cut off while it was written
            return
        try:
            with open(path) as source:
                record = json.load(source)
            if not 0 <= time.time() - record["at"] < SPOOL_LIFE_S or not isinstance(record["result"]["idx"], int):
                raise ValueError("too old")
            str(record["lease_id"]), str(record["job_id"])
        except (OSError, ValueError, KeyError, TypeError):
            _unlink(path)
            return
        if folder != self._folder:
            target = os.path.join(self._folder, name)
            os.replace(path, target)
            path = target
        found[path] = record

    def _seize(self, folder):
        """The open lock file of a folder, None if a living process has it."""
        path = os.path.join(self._root, folder)
        os.makedirs(path, mode=0o700, exist_ok=True)
        lock = open(os.path.join(path, "lock"), "a")
        try:
            if fcntl:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return lock
        except OSError:
            lock.close()
            return None


def _sync_folder(path):
    """Make the names in a folder durable; there is no such thing on Windows."""
    if os.name != "posix":
        return
    folder = os.open(path, os.O_RDONLY)
    try:
        os.fsync(folder)
    finally:
        os.close(folder)


def _unlink(path):
    with contextlib.suppress(OSError):
        os.unlink(path)


# ---- the control process ---------------------------------------------------------------------------------------------------

def _control_process(connection, spec):
    _settle_in(spec["parent"], own_group=False)
    control = _Control(connection, spec)
    log.setLevel(spec["level"])
    log.propagate = False
    log.addHandler(_Forward(control.port))
    control.run()


class _Forward(logging.Handler):
    """Log lines are the supervisor's to write."""

    def __init__(self, port):
        super().__init__()
        self._port = port

    def emit(self, record):
        self._port.send("log", record.levelno, self.format(record))


class _Held:
    """A lease as the control process sees it. `until` is how long the supervisor vouches for it: not renewed beyond that."""

    def __init__(self, message):
        self.id, self.job, self.ttl = message["lease_id"], message["job_id"], max(message.get("ttl_s") or 10, 1)
        self.items = {i["idx"] for i in message["items"]}
        budget = (message.get("load_budget_s") or 0) + message["exec_budget_s"] if message.get("exec_budget_s") else START_S
        self.until = time.monotonic() + budget
        self.trace = message.get("traceparent")  # of the job's trace, where one is recorded
        self.over = False      # nothing of it is in work any more
        self.owed = 0          # results and releases on their way
        self.percent, self.told, self.dropped = {}, {}, set()
        self.ended = set()     # items that were reported or released
        # If a worker dies, a lease that it never renewed costs no attempt. So a prefetched lease is
        # first renewed when its item starts, or after a third of its TTL.
        self.deferred = False

    def renewable(self):
        return self.owed > 0 or (not self.over and not self.deferred and time.monotonic() < self.until)

    def news(self):
        """Return the progress to send. An item that has ended here may be running on another worker."""
        running = sorted(self.percent.keys() - self.ended - self.dropped)
        return [self.percent[idx] for idx in running if self.told.get(idx) != self.percent[idx]]

    def known_cancels(self):
        """Return the entries of a control request's `told`, each of which may name MOST_ITEMS items."""
        idxs = sorted(self.dropped)
        return [{"lease_id": self.id, "idx": idxs[n:n + MOST_ITEMS]} for n in range(0, len(idxs), MOST_ITEMS)]

    def path(self, verb):
        return _lease_path(self.id, verb)


def _substitute_report(report, refused):
    """Return what to send in place of a rejected report, or None. Another attempt would be rejected as well."""
    if refused.code == "FEATURE_LEVEL" and "result" in report:  # the upgrade is not finalized yet
        return {key: value for key, value in report.items() if key != "result"}
    if refused.code == "VALIDATION_FAILED" and report["status"] == "done":
        return dict(_failed("bad_input", "result rejected: " + refused.message), idx=report["idx"])
    return None


def _lease_path(lease_id, verb):
    return "/queue/leases/" + urllib.parse.quote(str(lease_id), safe="") + "/" + verb


class _Control:
    """All that is said to the cluster and heard from it.

    From the supervisor: ("free", n, presets, grants seen, prefetch turn), ("until", lease, seconds), ("quiet", lease),
    ("percent", lease, idx, n, stage), ("renew", lease), ("deliver", name, record, the arguments of "free" or None),
    ("release", lease, items, reason, delay), ("over", lease), ("drain",), ("quit",).
    To it: ("grant", message, seconds that a prefetch took or None), ("cancel", lease, idxs), ("lost", lease), ("directive", word),
    ("sent", name), ("log", level, text),
    ("asks",) with each poll, ("refused", status, code, text), and ("parted",) when no grant will come any more.
    """

    def __init__(self, connection, spec):
        self._connection, self.port, self._spec = connection, _Port(connection), spec
        self._nodes = Nodes(spec["endpoints"], spec["token"], spec["ca"])
        self._changed = threading.Condition(threading.RLock())
        self._free, self._loaded, self._granted = 0, [], 0
        self._turn, self._empty_turn = 0, 0    # see _Pipeline.turn; the last one that found no work
        self._asking = False                   # a request for work is in flight, alone or in a report
        self._held = {}                        # leases by id
        self._unsent = {}                      # (name, record) by lease
        self._busy = 0                         # threads that deliver or release
        self._session, self._no_session, self._no_control = None, 0.0, 0.0
        self._directive, self._ttl, self._wait_s, self._skipped = "run", None, spec["wait_s"], None
        self._draining, self._parked = threading.Event(), Parked()
        self._gone = threading.Event()
        self._fresh, self._ear = False, None   # a lease that the parked control does not name; what breaks that off

    def run(self):
        for message in self._spec["hold"]:
            self._held[message["lease_id"]] = _Held(message)
        for name, record in self._spec["leftovers"].items():
            self._deliver(name, record)
        for target in (self._take_work, self._listen, self._tell):
            threading.Thread(target=target, daemon=True).start()
        try:
            while True:
                verb, *rest = self._connection.recv()
                if verb == "quit":
                    break
                getattr(self, "_on_" + verb)(*rest)
        except (EOFError, OSError):
            os._exit(0)  # the supervisor is gone, and nobody vouches for anything any more; the spool keeps what was not sent
        self._on_drain()
        with self._changed:
            self._changed.wait_for(lambda: not self._busy, self._spec["last_words"])
            self._gone.set()
            self._hurry()
        if self._session:
            try:
                self._nodes.call("/queue/leave", {"worker_id": self._spec["worker_id"], "session_id": self._session}, GOODBYE_S, GOODBYE_S)
            except (Refused, Unreachable) as error:
                log.debug("failed to close the session: %s", error)  # the cluster finds out by itself

    # What the supervisor says.

    def _on_free(self, free, loaded, seen, turn):
        with self._changed:
            if seen == self._granted:  # else it was said before a grant reached the supervisor
                self._free, self._loaded, self._turn = free, loaded, turn
                self._changed.notify_all()

    def _on_until(self, lease_id, seconds):
        with self._changed:
            if lease_id in self._held:
                self._held[lease_id].until = time.monotonic() + seconds
                self._changed.notify_all()

    def _on_quiet(self, lease_id):
        self._on_until(lease_id, 0.0)

    def _on_percent(self, lease_id, idx, percent, stage):
        progress = {"idx": idx, "percent": percent}
        if stage:
            progress["stage"] = stage
        with self._changed:
            if lease_id in self._held:
                self._held[lease_id].percent[idx] = progress
                self._changed.notify_all()

    def _on_over(self, lease_id):
        with self._changed:
            if lease_id in self._held:
                self._held[lease_id].over = True
                self._let_go(lease_id)

    def _on_renew(self, lease_id: str) -> None:
        with self._changed:
            if lease_id in self._held and self._held[lease_id].deferred:
                self._held[lease_id].deferred = False
                self._hurry()

    def _on_deliver(self, name, record, capacity):
        with self._changed:  # throughout, so that the polling thread cannot claim the free slot first
            poll = None
            if capacity:
                self._on_free(*capacity)
                if self._free > 0 and self._can_ask() and self._session and record["lease_id"] not in self._unsent:
                    self._asking, poll = True, self._poll_body(self._free, 0)
            self._end_progress(record["lease_id"], [record["result"]["idx"]])
            self._deliver(name, record, poll)

    def _end_progress(self, lease_id: str, idxs: list[int] | None) -> None:
        """Stop sending the progress of some items of a lease, or of all. The caller holds the lock."""
        held = self._held.get(lease_id)
        if held:
            held.ended.update(held.items if idxs is None else idxs)

    def _on_release(self, lease_id, items, reason, delay):
        with self._changed:
            self._end_progress(lease_id, items)
            self._owe(lease_id, 1)
        threading.Thread(target=self._release, args=(lease_id, items, reason, delay), daemon=True).start()

    def _on_drain(self):
        self._draining.set()
        self._parked.break_off()
        with self._changed:
            self._changed.notify_all()

    # Asking for work.

    def _take_work(self):
        try:
            # Before the session: a new boot gives the old one's leases back, and then its results are nobody's any more.
            with self._changed:
                old = set(self._spec["leftovers"])
                self._changed.wait_for(lambda: self._draining.is_set() or not any(
                    name in old for unsent in self._unsent.values() for name, _ in unsent), PATIENCE_S)
            while self._may_ask():
                grant, prefetch_s = None, None
                try:
                    if self._directive == "drain":
                        self._ask_for_directive()
                    elif self._begin_session():
                        grant, prefetch_s = self._poll() or (None, None)
                finally:
                    self._end_asking(grant, prefetch_s)
        except Refused as refused:
            self.port.send("refused", refused.status, refused.code, refused.message)
        finally:
            with self._changed:
                self._changed.wait_for(lambda: not self._asking)  # a report may still return a lease
            self.port.send("parted")

    def _may_ask(self):
        """Wait until there is a GPU process without work; False when the worker goes. One that cannot deliver takes no more."""
        with self._changed:
            self._changed.wait_for(lambda: self._draining.is_set() or (self._directive == "drain" and not self._asking) or (
                (self._free > 0 or self._turn > self._empty_turn) and self._can_ask()))
            if self._draining.is_set():
                return False
            self._asking = True
            return True

    def _can_ask(self) -> bool:
        """Report whether a request for work may be sent now. The caller holds the lock."""
        if self._asking or self._draining.is_set() or self._directive != "run":
            return False
        return sum(map(len, self._unsent.values())) <= self._spec["slots"]

    def _end_asking(self, grant: dict | None, prefetch_s: float | None = None) -> None:
        """Take the lease that a request returned, if any, and allow the next request.

        Both happen under one lock, so the report of even the fastest item can request its successor.
        """
        with self._changed:
            if grant:
                self._take(grant, prefetch_s)
            self._asking = False
            self._changed.notify_all()

    def _begin_session(self):
        if self._session or time.monotonic() < self._no_session:
            return True
        spec = self._spec
        body = {"worker_id": spec["worker_id"], "boot_id": spec["boot_id"], "slots": spec["slots"], "presets": spec["presets"],
                "sdk": "python/3"}
        body.update({k: spec[k] for k in ("gpu", "vram_mb", "reads", "max_megapixels") if spec[k]})
        try:
            answer = self._nodes.call("/queue/session", body, None, ATTEMPT_S, self._draining, self._parked) or {}
        except Unreachable:
            return False  # only draining ends it
        except Refused as refused:
            if refused.status not in (404, 405):
                raise
            log.info("the cluster does not support sessions; polling without one")
            self._no_session = time.monotonic() + OLD_S
            return True
        with self._changed:
            self._session = answer.get("session_id")
            self._ttl = answer.get("lease_ttl_s") or self._ttl
            self._wait_s = min(spec["wait_s"], answer.get("poll_wait_s") or spec["wait_s"])
        return not self._obey(answer.get("directive"))

    def _poll(self):
        """One poll, until it is answered: every attempt carries the same poll_id, so a grant whose answer was lost comes again.

        Returns the grant and the seconds that a prefetch took, or None if there is no grant.
        """
        with self._changed:
            turn, prefetch = self._turn, self._free <= 0
            if prefetch and not turn:
                return  # the demand ended while the session was opened
            # A prefetch does not wait, so new work goes to the idle workers, whose polls do.
            body = self._poll_body(1, 0) if prefetch else self._poll_body(self._free, self._wait_s)
        began = time.monotonic()
        self.port.send("asks")
        try:
            answer = self._nodes.call("/queue/lease", body, None, body["wait_s"] + ATTEMPT_S, self._draining, self._parked)
        except Unreachable:  # only draining ends it
            self._sweep(body)
            return
        except Refused as refused:
            if not self._session or refused.status not in (404, 409, 410):
                raise
            log.warning("the session has expired, opening a new one: %s", refused)
            self._session = None
            self._draining.wait(random.uniform(0, 2 * PAUSE_S))
            return
        if answer and answer.get("lease_id"):
            return answer, time.monotonic() - began if prefetch else None
        changed = self._hear(answer or {})
        if prefetch:
            self._empty_turn = turn
        elif not changed and time.monotonic() - began < min(PAUSE_S, self._wait_s / 2):  # it was not parked at all
            self._draining.wait(random.uniform(PAUSE_S, 2 * PAUSE_S))

    def _poll_body(self, items: int, wait_s: int) -> dict:
        """Return a lease request with a new poll_id. The caller holds the lock."""
        items = min(items, MOST_ITEMS)
        body = {"worker_id": self._spec["worker_id"], "presets": self._spec["presets"], "max_items": items,
                "wait_s": wait_s, "poll_id": uuid.uuid4().hex, "loaded": self._loaded, "held": self._ids(),
                "free_slots": items}
        body.update({k: self._spec[k] for k in ("reads", "max_megapixels") if self._spec[k]})
        if self._session:
            body["session_id"] = self._session
        if self._spec["whole_job"]:
            body["whole_job"] = True
        return body

    def _take(self, message, prefetch_s):
        with self._changed:
            self._free = 0 if self._spec["whole"] else self._free - len(message["items"])
            self._granted += 1
            held = self._held[message["lease_id"]] = _Held(message)
            self._skipped, self._turn = None, 0
            if prefetch_s is None:
                self._hurry()
            else:
                held.deferred = True
                timer = threading.Timer(held.ttl / 3 - prefetch_s, self._on_renew, (held.id,))
                timer.daemon = True
                timer.start()
            self.port.send("grant", message, prefetch_s)
        self._hear(message)

    def _sweep(self, body):
        """Collect the grant that may have been on its way when the poll was broken off, and give it back at once; else nobody
        works on it until the cluster notices that it was never confirmed."""
        try:
            message = self._nodes.call("/queue/lease", dict(body, wait_s=0), self._spec["last_words"], PROMPT_S)
        except (Refused, Unreachable) as error:
            log.warning("the last poll's outcome is unknown: %s", error)
            return
        if message and message.get("lease_id"):
            with self._changed:
                self._owe(message["lease_id"], 1)
            self._release(message["lease_id"], None, "drain", None)

    def _ask_for_directive(self):
        self._draining.wait(DRAINED_S * random.uniform(0.75, 1.25))
        body = {"worker_id": self._spec["worker_id"], "leases": [], "wait_s": 0}
        if self._session:
            body["session_id"] = self._session
        try:
            answer = self._nodes.call("/queue/control", body, None, PROMPT_S, self._draining, self._parked)
            self._obey((answer or {}).get("directive"))
        except Refused as refused:
            if refused.status not in (404, 405, 409, 410):
                raise
            self._obey("run")  # the next poll tells
        except Unreachable:
            pass  # only draining ends it

    # Holding leases.

    def _listen(self):
        """Renew, and hear cancels: at once for a fresh lease, which is short until its worker shows that it lives."""
        while not self._gone.is_set():
            with self._changed:
                self._fresh = False
                held = [h for h in self._held.values() if h.renewable()]
                if not held:
                    self._changed.wait(1.0)
                    continue
                every = min([h.ttl for h in held] if self._ttl is None else [self._ttl]) / 3.0
                ear, broken = Parked(), threading.Event()
                self._ear = (ear, broken)
            began = time.monotonic()
            try:
                if began < self._no_control:
                    self._beat(held, every)
                    self._rest(began + every)
                elif not self._park(held, min(every, EAR_S), ear, broken):
                    self._rest(began + every if every < 1 else min(began + every, time.monotonic() + PAUSE_S))
            except Unreachable as error:
                # The work goes on: a new leader grants every lease a full lifetime, and the fence refuses what came too late.
                if not broken.is_set():
                    log.warning("control: %s", error)
                    self._rest(time.monotonic() + PAUSE_S)
            except Refused as refused:
                if refused.status in (404, 405):
                    log.info("the cluster does not support control requests; using heartbeats")
                    self._no_control = time.monotonic() + OLD_S
                else:
                    log.warning("control: %s", refused)
                    self._rest(time.monotonic() + PAUSE_S)

    def _park(self, held, every, ear, broken):
        """One parked control for all leases; True if it brought news."""
        wait = int(every)
        answer = self._nodes.call("/queue/control", self._ask(held, wait, progress=False), max(every, PROMPT_S) + wait,
                                  wait + PROMPT_S, broken, ear)
        return self._heed(answer or {})

    def _ask(self, held, wait, progress):
        with self._changed:
            body = {"worker_id": self._spec["worker_id"], "wait_s": wait, "leases": [{"lease_id": h.id} for h in held],
                    "told": [entry for h in held for entry in h.known_cancels()]}
            if progress:
                body["leases"] = [{"lease_id": h.id, "progress": h.news()} for h in held]
            if self._session:
                body["session_id"] = self._session
            return body

    def _heed(self, answer):
        news = False
        with self._changed:
            self._ttl = answer.get("ttl_s") or self._ttl
        for state in answer.get("leases") or []:
            news = self._drop(state["lease_id"], state.get("cancel")) or news
        return self._hear(answer) or news

    def _hear(self, answer):
        """What every answer may say: leases that were lost, a directive, why there is no work."""
        lost = [self._lose(lease_id) for lease_id in answer.get("lost") or []]
        skipped = answer.get("skipped") or None
        if skipped != self._skipped and skipped:
            log.info("no work for this worker: %s", ", ".join("%s: %s" % pair for pair in sorted(skipped.items())))
        self._skipped = skipped
        return self._obey(answer.get("directive")) or any(lost)

    def _obey(self, directive):
        with self._changed:
            if not directive or directive == self._directive:
                return False
            self._directive = directive
            self._changed.notify_all()
        log.info("received directive: %s", directive)
        self.port.send("directive", directive)
        return True

    def _drop(self, lease_id, idxs):
        with self._changed:
            held = self._held.get(lease_id)
            new = set(idxs or ()) - held.dropped if held else None
            if not new:
                return False
            held.dropped |= new
            partly = self._spec["whole"] and not held.over and held.items - held.dropped
        self.port.send("cancel", lease_id, sorted(new))
        if partly:
            threading.Thread(target=self._probe, args=(held, min(new)), daemon=True).start()
        return True

    def _probe(self, held, idx):
        """Part of a whole message is no longer ours. Its callbacks may have made the rest final, or the rest is still wanted: only
        the job's status tells, and that comes with the answer to a result, which for such an item is a duplicate."""
        result = {"idx": idx, "status": "failed", "error": "the item was canceled", "retryable": True}
        try:
            answer = self._nodes.call(held.path("results"), {"results": [result]}, PATIENCE_S, PROMPT_S, self._gone) or {}
        except (Refused, Unreachable) as error:
            if getattr(error, "code", "") == "LEASE_LOST":
                self._lose(held.id)
            return
        if answer.get("job_status") in ("canceled", "failed", "done"):
            self.port.send("cancel", held.id, sorted(held.items))

    def _lose(self, lease_id):
        """From now on nothing may be said under this lease."""
        with self._changed:
            held = self._held.pop(lease_id, None)
            for name, record in self._unsent.pop(lease_id, ()):
                log.warning("job %s: item %d: the lease was lost, discarding the result", record["job_id"],
                            record["result"]["idx"])
                self._forget(name)
            self._changed.notify_all()
        if not held or held.over:
            return False
        log.warning("job %s: lease %s was lost", held.job, lease_id)
        self.port.send("lost", lease_id)
        return True

    def _tell(self):
        """Progress goes beside the parked control, no more than twice a second."""
        repeat_at = time.monotonic() + REPEAT_S
        while not self._gone.is_set():
            with self._changed:
                if time.monotonic() >= repeat_at:
                    repeat_at = time.monotonic() + REPEAT_S
                    for h in self._held.values():
                        h.told.clear()
                held = [h for h in self._held.values() if h.renewable() and h.news()]
                if not held or time.monotonic() < self._no_control:
                    self._changed.wait(1.0)
                    continue
                body = self._ask(held, 0, progress=True)
            try:
                answer = self._nodes.call("/queue/control", body, PROMPT_S, PROMPT_S, self._gone)
                for h, beat in zip(held, body["leases"]):
                    h.told.update((p["idx"], p) for p in beat["progress"])
                self._heed(answer or {})
            except (Refused, Unreachable) as error:
                if getattr(error, "status", 0) in (404, 405):
                    self._no_control = time.monotonic() + OLD_S
                else:
                    log.warning("failed to report progress: %s", error)
            self._gone.wait(PAUSE_S)

    def _beat(self, held, patience):
        """A heartbeat for each lease, for a cluster without control."""
        def one(h):
            progress = h.news()
            try:
                answer = self._nodes.call(h.path("heartbeat"), {"progress": progress}, patience, PROMPT_S, self._gone)
            except Refused as refused:
                if refused.code == "LEASE_LOST":
                    self._lose(h.id)
                elif h.renewable():
                    log.warning("lease %s: heartbeat: %s", h.id, refused)
            except Unreachable as error:
                if h.renewable():
                    log.warning("lease %s: heartbeat: %s", h.id, error)
            else:
                h.told.update((p["idx"], p) for p in progress)
                self._drop(h.id, (answer or {}).get("cancel"))

        threads = [threading.Thread(target=one, args=(h,), daemon=True) for h in held]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    def _rest(self, until):
        with self._changed:
            self._changed.wait_for(lambda: self._gone.is_set() or self._fresh, max(until - time.monotonic(), 0.0))

    def _hurry(self):
        """Break the parked control off, since it does not name what is held now. The caller holds the lock."""
        self._fresh = True
        if self._ear:
            self._ear[1].set()
            self._ear[0].break_off()
        self._changed.notify_all()

    def _ids(self):
        return sorted(h.id for h in self._held.values() if not h.over)

    def _let_go(self, lease_id):
        held = self._held.get(lease_id)
        if held and held.over and not held.owed:
            del self._held[lease_id]
        self._changed.notify_all()

    def _owe(self, lease_id, n):
        """Count what is on its way for a lease. The caller holds the lock."""
        self._busy += n
        if lease_id in self._held:
            self._held[lease_id].owed += n
        self._let_go(lease_id)

    # Delivering.

    def _deliver(self, name, record, poll=None):
        lease_id = record["lease_id"]
        with self._changed:
            begin = lease_id not in self._unsent
            self._unsent.setdefault(lease_id, []).append((name, record))
            if begin:
                self._owe(lease_id, 1)
                threading.Thread(target=self._send, args=(lease_id, poll), daemon=True).start()

    def _send(self, lease_id, poll):
        """Report what is there for a lease, until it is acknowledged or the lease is lost. The first report carries poll."""
        most = MOST_ITEMS
        try:
            while True:
                with self._changed:
                    batch = self._unsent.get(lease_id, [])[:most]
                    if not batch:
                        self._unsent.pop(lease_id, None)
                        return
                body = {"results": [record["result"] for _, record in batch]}
                if poll:
                    body["next"] = poll  # every retry has the same poll_id, and so returns the same lease
                try:
                    receipt = self._nodes.call(_lease_path(lease_id, "results"), body, None, PROMPT_S, self._gone,
                                               trace=self._trace(lease_id))
                except Refused as refused:
                    if refused.code == "LEASE_LOST":
                        self._lose(lease_id)
                        return
                    if poll:  # it may be what was rejected, so report without it
                        poll = None
                        self._end_asking(None)
                        continue
                    if refused.status in (401, 403):  # about us, not about the result; the spool keeps it
                        self.port.send("refused", refused.status, refused.code, refused.message)
                        return
                    if len(batch) > 1:
                        most = 1  # find the one that is at fault
                        continue
                    record = batch[0][1]
                    log.error("job %s: item %d: result rejected: %s", record["job_id"], record["result"]["idx"], refused)
                    substitute = _substitute_report(record["result"], refused)
                    if substitute:
                        record["result"] = substitute
                        continue
                    # It will never be taken; give the picture back instead of letting it wait for the lease to run out.
                    with self._changed:
                        self._owe(lease_id, 1)
                    self._release(lease_id, [record["result"]["idx"]], "result rejected: " + refused.code, None)
                else:
                    if poll:
                        poll = None
                        self._end_asking((receipt or {}).get("next"))
                    for _, record in batch:
                        result = record["result"]
                        outcome = "%s: %s" % (result["cause"], result["error"]) if "cause" in result else result["status"]
                        log.info("job %s: item %d %s", record["job_id"], result["idx"], outcome)
                with self._changed:
                    for name, _ in batch:
                        self._forget(name)
                    self._unsent[lease_id] = self._unsent.get(lease_id, [])[len(batch):]
                    self._changed.notify_all()
        except Unreachable as error:
            log.error("results not delivered, the spool keeps them: %s", error)
        finally:
            if poll:
                self._end_asking(None)
            with self._changed:
                self._owe(lease_id, -1)

    def _trace(self, lease_id):
        with self._changed:
            held = self._held.get(lease_id)
            return held.trace if held else None

    def _forget(self, name):
        if not name.startswith("#"):
            _unlink(name)
        self.port.send("sent", name)

    def _release(self, lease_id, items, reason, delay):
        body = {"reason": reason}
        if items is not None:  # none named: all that the lease still holds
            body["items"] = items
        if delay is not None:
            body["delay_s"] = min(max(math.ceil(delay), 0), 3600)  # whole seconds, and what the contract allows
        try:
            answer = self._nodes.call(_lease_path(lease_id, "release"), body, LAST_WORDS_S, PROMPT_S, trace=self._trace(lease_id)) or {}
            if answer.get("requeued"):
                log.info("lease %s: released %d items: %s", lease_id, answer["requeued"], reason)
        except (Refused, Unreachable) as error:
            if getattr(error, "code", "") != "LEASE_LOST":
                log.error("lease %s: failed to release %s: %s", lease_id, items, error)
        finally:
            with self._changed:
                self._owe(lease_id, -1)


# ---- the supervisor --------------------------------------------------------------------------------------------------------

class _Lease:
    """A lease in work. Each picture leaves `working` once, taken by its function's end, a cancel, the clock, a death, the drain or
    the lease's loss; only who took it speaks for it. So nothing is both reported and given back."""

    def __init__(self, message):
        self.id, self.job, self.message = message["lease_id"], message["job_id"], message
        self.working = {i["idx"] for i in message["items"]}
        self.load, self.exec = message.get("load_budget_s") or 0, message.get("exec_budget_s") or 0
        self.deadline = time.monotonic() + (self.load + self.exec if self.exec else START_S + STALL_S)
        self.begun = False
        self.is_retry = (message.get("attempt") or 1) > 1
        self.vouched = None


class _Task:
    """A call of the function: one picture, or with item None a whole message."""

    keys = 0

    def __init__(self, lease, item):
        _Task.keys += 1
        self.key, self.lease, self.item = _Task.keys, lease, item
        self.began, self.sign = None, time.monotonic()
        self.kill_at = None  # canceled, and this is when it is interrupted; after that, when its process dies
        self.interrupted = False
        # The rest is for the pipeline.
        self.staging = None
        self.abandoned = threading.Event()  # ends its transfers after the current file
        self.release_at = None              # set if it was prefetched: it does not wait for longer
        self.poll_s = 0.0                   # how long the request for its lease took
        self.warm = False                   # its model was loaded when it started

    def idxs(self):
        return set(self.lease.working) if self.item is None else {self.item["idx"]} & self.lease.working


class _Slot:
    """A place for a GPU process; or for a thread, where the function cannot be sent to a process."""

    def __init__(self, spec):
        self.spec, self.failures, self.start_at = spec, 0, 0.0
        self.body = self.link = self.watchdog = None
        self.ready, self.task, self.started = False, None, 0.0
        self.loaded, self.told = set(), False  # warm presets, and whether the function says itself which

    def start(self):
        self.link, theirs = _SPAWN.Pipe()
        self.ready, self.task, self.started = False, None, time.monotonic()
        self.loaded, self.told = set(), False
        isolated = self.spec["isolated"]
        if not isolated:
            self.body = threading.Thread(target=_gpu_process, args=(theirs, self.spec, False), daemon=True)
            self.body.start()
            return
        self.body = _SPAWN.Process(target=_gpu_process, args=(theirs, self.spec, True), name="stoker-gpu")
        with _starting(self.spec["needs_main"]):
            self.body.start()
        theirs.close()
        self.watchdog = _start_watchdog(self.body.pid)

    def alive(self):
        return self.body is not None and self.body.is_alive()

    def kill(self):
        """End it now, with all that it started. A thread is only left behind."""
        if self.spec["isolated"] and self.body.pid:
            _kill_group(self.body)
            self.body.join(2)  # one that sits in the driver may take longer, and is left behind
        if self.watchdog:
            self.watchdog.kill()
            self.watchdog.communicate()
        self.link.close()
        self.body = self.link = self.watchdog = None
        self.ready, self.task, self.loaded = False, None, set()

    def say(self, *message):
        with contextlib.suppress(OSError, ValueError):
            self.link.send(message)


class _Pipeline:
    """Overlaps the transfers of other items with the model, and decides when to lease ahead.

    Transfers run in threads of the supervisor. There, the model cannot block them by holding the
    GIL, and they survive a GPU process that the next item kills. Images pass between the processes
    as files, so memory use does not depend on their size.

    An item is prefetched when the forecast says that a GPU process will be free by the time that
    it has been leased and downloaded. A slow model therefore prefetches only near its end.

    A retry runs alone: nothing is prefetched behind it, and it overlaps no upload. If an item kills
    the whole worker, another item thus loses at most its first attempt.
    """

    def __init__(self, nodes: Nodes, spool: _Spool, directory: str, slots: list[_Slot]) -> None:
        self._nodes, self._spool, self._directory, self._slots = nodes, spool, directory, slots
        self._busy_s = collections.defaultdict(lambda: collections.deque(maxlen=9))  # recent times, by preset
        self._fetch_s = collections.deque([0.25], maxlen=9)  # recent times to lease and download an item
        self._deferred = []     # threads that start after the GPU processes have been given work
        self._staged = set()    # tasks whose files may exist
        self.downloading, self.uploading = set(), set()
        self.turn = 1           # counts started items; a prefetch that finds no work is not repeated in its turn
        self.link, theirs = _SPAWN.Pipe(duplex=False)
        self._port = _Port(theirs)

    def lead_s(self) -> float:
        """Return how long before a GPU process is free its next item should be leased."""
        return min(1.5 * max(self._fetch_s), MAX_LEAD_S)

    def prefetch_at(self, waiting: list[_Task], now: float) -> float:
        """Return when to lease one more item, or infinity if there is no forecast or no room."""
        if len(waiting) >= MAX_PREFETCHED * len(self._slots) or self.backed_up():
            return math.inf
        running = [slot.task for slot in self._slots if slot.task]
        if any(task.lease.is_retry for task in running + waiting):
            return math.inf
        free_at = sorted(self._free_at(slot, now) for slot in self._slots)
        for task in waiting:
            heapq.heapreplace(free_at, free_at[0] + self._expected_s(task))
        return free_at[0] - self.lead_s()

    def backed_up(self) -> bool:
        return len(self.uploading) >= MAX_UPLOADING * len(self._slots)

    def may_lease(self, waiting: list[_Task]) -> bool:
        """A retry waits for all uploads to end, so other slots must not keep adding new ones."""
        return not self.backed_up() and not any(task.lease.is_retry for task in waiting)

    def may_start(self, task: _Task, now: float) -> bool:
        if self.backed_up() or (task.lease.is_retry and self.uploading):
            return False
        return task not in self.downloading or now >= task.release_at

    def admit(self, task: _Task, poll_s: float | None) -> None:
        """Prepare a new task. poll_s is None unless it was prefetched."""
        task.staging = _Staging(os.path.join(self._directory, str(task.key)), defers_uploads=not task.lease.is_retry)
        self._staged.add(task)
        if poll_s is None:
            return
        # The lease's time budget is already running, so waiting may use only a quarter of it.
        patience = min(self.lead_s() + OVERRUN_S, task.lease.exec / 4 or math.inf)
        task.release_at, task.poll_s = time.monotonic() + patience, poll_s
        self.downloading.add(task)
        self._defer(self._download, task)

    def start(self, task: _Task, slot: _Slot) -> None:
        self.turn += 1
        task.warm = task.lease.message.get("preset") in slot.loaded

    def note_busy_time(self, task: _Task, seconds: float) -> None:
        if task.warm:
            self._busy_s[task.lease.message.get("preset")].append(seconds)

    def upload(self, task: _Task, outcome: dict) -> None:
        self.uploading.add(task)
        self._defer(self._upload, task, outcome)

    def advance(self) -> None:
        """Start the pending transfers, and delete the files of tasks that have ended."""
        in_use = self.downloading | self.uploading | {slot.task for slot in self._slots}
        for task in [task for task in self._staged if not task.idxs()]:
            task.abandoned.set()
            if task not in in_use:
                self._staged.remove(task)
                self._defer(shutil.rmtree, task.staging.directory, True)
        while self._deferred:
            self._deferred.pop(0).start()

    def finish(self, verb: str, key: int, *rest: object) -> _Task:
        """Record a message from a transfer thread, and return its task."""
        active = self.downloading if verb == "downloaded" else self.uploading
        task = next(task for task in active if task.key == key)
        active.remove(task)
        if verb == "downloaded" and rest[0] is not None:
            self._fetch_s.append(task.poll_s + rest[0])
        return task

    def close(self) -> None:
        for task in self._staged:
            task.abandoned.set()
        self.link.close()
        self._port.close()
        shutil.rmtree(self._directory, ignore_errors=True)

    def _defer(self, function: object, *arguments: object) -> None:
        self._deferred.append(threading.Thread(target=function, args=arguments, daemon=True))

    def _expected_s(self, task: _Task) -> float:
        times = self._busy_s.get(task.lease.message.get("preset"))
        return statistics.median(times) if times else math.inf

    def _free_at(self, slot: _Slot, now: float) -> float:
        task = slot.task
        if not task:
            return now if slot.ready else math.inf
        if task.kill_at or not task.warm:  # loading a model takes long, and may evict another
            return math.inf
        end = (task.began or task.sign) + self._expected_s(task)
        return max(end, now) if now < end + self.lead_s() else math.inf

    def _download(self, task: _Task) -> None:
        began, seconds = time.monotonic(), None
        try:
            task.staging.fetch_inputs(self._nodes, task.item, task.abandoned)
            seconds = time.monotonic() - began
        except (Refused, Unreachable, OSError) as error:
            log.warning("job %s: prefetch failed, the handler will download the input: %s", task.lease.job, error)
        finally:
            self._port.send("downloaded", task.key, seconds)

    def _upload(self, task: _Task, outcome: dict) -> None:
        """Store the outputs, then spool the result. The syncs would delay the supervisor's loop."""
        result, spooled = outcome["result"], None
        try:
            for url, (name, path, kind) in outcome["uploads"].items():
                if not task.abandoned.is_set():
                    _upload(self._nodes, name, url, path, kind)
        except Exception as error:
            cause = "bad_input" if isinstance(error, _Permanent) else "transient"
            result = dict(_failed(cause, error), gpu_ms=result["gpu_ms"])
        try:
            if not task.abandoned.is_set():
                spooled = self._spool.put(task.lease.id, task.lease.job, dict(result, idx=task.item["idx"]))
        finally:
            self._port.send("uploaded", task.key, spooled)


class _Supervisor:
    """One run of a worker: a loop over what the control process, the GPU processes and the clock say."""

    def __init__(self, worker, handler):
        self.w = worker
        self.whole = getattr(handler, "whole_lease", False)
        self.whole_job = getattr(handler, "whole_job", False)
        spec = _functions_spec(worker, handler)
        self.slots = [_Slot(spec) for _ in range(1 if self.whole else worker.slots)]
        self.spool = _Spool(worker.spool, worker.token, worker.worker_id)
        self.unsent = self.spool.leftovers()
        self.pipeline = self._new_pipeline() if worker.pipeline and not self.whole else None
        self.boot_id = uuid.uuid4().hex
        self.control = self.link = self.port = None
        self.leases, self.waiting = {}, []
        self.granted, self.said = 0, None
        self.planned_at = 0.0                       # when the demand for work was last computed
        self.asked, self.idle_since = False, None   # for work, ever; and since when there has been none
        self.failure = None                         # what run() raises in the end
        self.ever_ready = self.parted = False
        self.paused = False                         # by the cluster's directive
        self.give_back_at = None                    # the end of a drain's grace
        self.part_by = self.quit_by = None

    def run(self):
        atexit.register(self._abandon)
        self._start_control()
        try:
            while not self._finished():
                self._spawn()
                self._assign()
                self._say_free()
                if self.pipeline:
                    self.pipeline.advance()
                self._hear()
                self._watch()
        finally:
            self._close()
        if self.failure:
            raise self.failure

    def _new_pipeline(self) -> _Pipeline | None:
        directory = self.spool.staging_directory()
        if directory is None:
            log.warning("the pipeline is off, because it needs the spool directory")
            return None
        return _Pipeline(self.w.nodes, self.spool, directory, self.slots)

    # The control process.

    def _start_control(self):
        w = self.w
        self.link, theirs = _SPAWN.Pipe()
        self.port = _Port(self.link)
        spec = {"parent": os.getpid(), "level": log.getEffectiveLevel(), "endpoints": w.endpoints, "token": w.token, "ca": w.ca,
                "worker_id": w.worker_id, "boot_id": self.boot_id, "slots": w.slots, "presets": w.presets, "wait_s": w.wait_s,
                "gpu": w.gpu, "vram_mb": w.vram_mb, "reads": w.reads, "max_megapixels": w.max_megapixels,
                "whole_job": self.whole_job, "whole": self.whole, "last_words": LAST_WORDS_S, "leftovers": self.unsent,
                "hold": [lease.message for lease in self.leases.values()]}
        self.control = _SPAWN.Process(target=_control_process, args=(theirs, spec), name="stoker-control", daemon=True)
        with _starting(needs_main=False):
            self.control.start()
        theirs.close()
        self.granted, self.said, self.parted = 0, None, False
        for lease in self.leases.values():
            lease.vouched = None
        if self.w.draining.is_set():
            self.port.send("drain")

    def _control_died(self):
        code = self.control.exitcode
        self.link.close()
        if self.quit_by:
            self.parted = True
            return
        log.error("the control process died (%s), starting another", _death(code))
        self._start_control()

    # What is heard.

    def _hear(self):
        links = {slot.link: slot for slot in self.slots if slot.link}
        sources = list(links) + [self.w._bell]
        if not self.link.closed:
            sources.append(self.link)
        if self.pipeline:
            sources.append(self.pipeline.link)
        for source in multiprocessing.connection.wait(sources, self._patience()):
            if source is self.w._bell:
                self.w._bell.recv(64)
                self._drain()
            elif source is self.link:
                self._read(self.link, self._from_control)
            elif source not in links:
                self._read(source, self._from_transfer)
            else:
                self._read(source, lambda *message: self._from_gpu(links[source], *message))
        # A process that forked may be dead though its pipe is open.
        for slot in self.slots:
            if slot.body and not slot.alive():
                self._gpu_died(slot)
        if not self.link.closed and not self.control.is_alive():
            self._read(self.link, self._from_control)
            self._control_died()

    def _read(self, link, take):
        """Take all that is there; a pipe that ended is noticed by its process's death."""
        try:
            while not link.closed and link.poll():
                verb, *rest = link.recv()
                take(verb, *rest)
        except (EOFError, OSError):
            for slot in self.slots:
                if slot.link is link and slot.body:
                    slot.body.join(1)  # it is about to die
                    if slot.alive():
                        slot.kill() if not slot.task else self._kill(slot, "transient", "the GPU process closed its pipe")
                    return
            if link is self.link:
                self.control.join(1)
                if self.control.is_alive():
                    self.control.kill()
                    self.control.join(1)

    def _patience(self):
        """Seconds until the clock must be looked at; twice a second anyway."""
        times = [slot.task.kill_at for slot in self.slots if slot.task and slot.task.kill_at]
        times += [slot.start_at for slot in self.slots if not slot.body and not self._leaving()]
        times += [t for t in (self.give_back_at, self.part_by, self.quit_by) if t]
        for slot in self.slots:
            if slot.task and not slot.task.kill_at:
                times.append(self._limit(slot.task)[0])
        if self.pipeline:
            now = time.monotonic()
            upcoming = [self.pipeline.prefetch_at(self.waiting, now)] + [task.release_at or 0 for task in self.waiting]
            times += [t for t in upcoming if t > self.planned_at]
        return min(max(min(times) - time.monotonic(), 0.0) if times else 0.5, 0.5)

    def _from_control(self, verb, *rest):
        if verb == "log":
            log.log(*rest)
        elif verb == "grant":
            self._granted(*rest)
        elif verb == "cancel":
            if rest[0] in self.leases:  # the job's prefetched items may be canceled too, unknown to us
                self._release_prefetched("preempted", job=self.leases[rest[0]].job)
            self._cancel(rest[0], rest[1], "canceled")
        elif verb == "lost":
            if rest[0] in self.leases:
                self._cancel(rest[0], sorted(self.leases[rest[0]].working), "the lease was lost")
        elif verb == "sent":
            self.unsent.pop(rest[0], None)
        elif verb == "directive":
            self._directive(rest[0])
        elif verb == "refused":
            self._fail(Refused(*rest))
        elif verb == "asks":
            self.asked = True
        elif verb == "parted":
            self.parted = True

    def _granted(self, message, prefetch_s):
        self.granted += 1
        lease = _Lease(message)
        self.leases[lease.id] = lease
        log.info("job %s: lease %s: %d items, attempt %s", lease.job, lease.id, len(lease.working), message.get("attempt"))
        tasks = [_Task(lease, None)] if self.whole else [_Task(lease, item) for item in message["items"]]
        self.waiting += tasks
        if self._leaving() or self.paused:
            self._give_back(lease, set(lease.working), "drain")
        elif self.pipeline:
            for task in tasks:
                self.pipeline.admit(task, prefetch_s)
        self._settle(lease)

    def _directive(self, word):
        if word == "exit":
            self._drain()
        elif word == "drain" and not self._leaving():
            self.paused, self.give_back_at = True, time.monotonic() + self.w.grace_s
            self._release_prefetched("drain")
        elif word == "run" and not self._leaving():
            self.paused, self.give_back_at = False, None

    def _from_gpu(self, slot, verb, *rest):
        if verb in ("unfit", "broken"):
            self._not_started(slot, verb, *rest)
            return
        if verb == "ready":
            slot.ready, slot.failures, slot.loaded, self.ever_ready = True, 0, set(rest[0]), True
            return
        task = slot.task
        if not task or rest[0] != task.key:
            return
        task.sign = time.monotonic()
        if verb == "began":
            task.began = task.sign
            self._begin(slot, task)
        elif verb == "percent":
            for idx in task.idxs():
                self.port.send("percent", task.lease.id, idx, *rest[1:])
        elif verb == "loaded":
            slot.loaded, slot.told = set(rest[1]), True
        elif verb == "ended":
            self._ended(slot, task, rest[1])

    def _from_transfer(self, verb: str, *rest: object) -> None:
        task = self.pipeline.finish(verb, *rest)
        if verb != "uploaded" or not rest[1]:
            return
        name, record = rest[1]
        if not task.idxs():  # canceled, lost or released during the upload
            _unlink(name)
            return
        task.lease.working -= task.idxs()
        self._deliver(name, record)
        self._settle(task.lease)

    # Pictures.

    def _assign(self):
        now = time.monotonic()
        self.waiting = [task for task in self.waiting if task.idxs()]  # not those that were canceled before they began
        for slot in self.slots:
            if not slot.ready or slot.task:
                continue
            task = next((task for task in self.waiting if not self.pipeline or self.pipeline.may_start(task, now)), None)
            if not task:
                break
            self.waiting.remove(task)
            slot.task, task.sign = task, now
            slot.say("work", task.key, task.lease.message, task.item, task.staging)
            if self.pipeline:
                self.pipeline.start(task, slot)
            if task.release_at:
                self.port.send("renew", task.lease.id)
        self._release_prefetched("preempted", due=now)

    def _release_prefetched(self, reason: str, due: float = math.inf, job: str | None = None) -> None:
        """Release the prefetched items that have not started: all, those due by a time, or those of a job."""
        for task in list(self.waiting):
            if task.release_at and task.release_at <= due and job in (None, task.lease.job):
                self._give_back(task.lease, task.idxs(), reason)

    def _begin(self, slot, task):
        lease = task.lease
        if lease.exec and not lease.begun:
            cold = lease.load if lease.message.get("preset") not in slot.loaded else 0
            lease.deadline = min(lease.deadline, task.began + cold + lease.exec)
        lease.begun = True

    def _ended(self, slot, task, outcome):
        slot.task = None
        if outcome.get("trace"):
            log.error("job %s: the handler failed\n%s", task.lease.job, outcome["trace"].rstrip())
        made = outcome.get("result", {}).get("status") == "done" or outcome.get("reason") == "not reported"
        if made and not slot.told:
            slot.loaded.add(task.lease.message.get("preset"))
        if made and self.pipeline:
            self.pipeline.note_busy_time(task, outcome["busy_s"])
        if outcome.get("result", {}).get("cause") == "model_missing":
            self._release_prefetched("preempted")  # they may need the same model
        if "uploads" in outcome and not task.kill_at:
            self.pipeline.upload(task, outcome)
        elif not task.kill_at:
            self._conclude(task, outcome)
        if outcome.get("spoiled"):
            if not task.interrupted:
                log.warning("the GPU process is unusable, starting another")
            self._replace(slot)

    def _conclude(self, task, outcome):
        """Say how a task ended, for those of its pictures that are still ours to speak for."""
        lease, idxs = task.lease, sorted(task.idxs())
        lease.working -= set(idxs)
        if "reason" in outcome and idxs:
            items = None if task.item is None else idxs
            self.port.send("release", lease.id, items, outcome["reason"], outcome.get("after"))
        for idx in idxs if "result" in outcome else ():
            self._deliver(*self.spool.put(lease.id, lease.job, dict(outcome["result"], idx=idx)))
        self._settle(lease)

    def _deliver(self, name: str, record: dict) -> None:
        """Have a spooled result reported. A success may carry the request for the next item."""
        self.unsent[name] = record
        capacity = None
        if record["result"]["status"] == "done":
            capacity = self.said = self._capacity()
        self.port.send("deliver", name, record, capacity)

    def _settle(self, lease):
        if not lease.working and self.leases.pop(lease.id, None):
            self.waiting = [task for task in self.waiting if task.lease is not lease]
            self.port.send("over", lease.id)

    def _cancel(self, lease_id, idxs, why):
        lease = self.leases.get(lease_id)
        idxs = lease.working & set(idxs) if lease else None
        if not idxs:
            return
        log.info("job %s: items %s: %s", lease.job, sorted(idxs), why)
        lease.working -= idxs
        self._stop_idle_work(lease)
        self._settle(lease)

    def _stop_idle_work(self, lease):
        """Functions that work for nobody are told so, and have cancel_s to return."""
        for slot in self.slots:
            task = slot.task
            if task and task.lease is lease and not task.idxs() and not task.kill_at:
                task.kill_at = time.monotonic() + self.w.cancel_s
                slot.say("cancel", task.key)

    def _give_back(self, lease, idxs, reason):
        if not idxs:
            return
        everything = self.whole or len(idxs) == len(lease.message["items"])
        # The release comes first: a function that does not return must not delay it.
        self.port.send("release", lease.id, None if everything else sorted(idxs), reason, None)
        lease.working -= idxs
        self._stop_idle_work(lease)
        self._settle(lease)

    def _give_all_back(self, reason):
        for lease in list(self.leases.values()):
            self._give_back(lease, set(lease.working), reason)

    def _give_waiting_back(self, reason, late=float("inf")):
        """What has not begun and whose time is up by late."""
        for lease in list(self.leases.values()):
            tasks = [task for task in self.waiting if task.lease is lease]
            if lease.deadline <= late:
                self._give_back(lease, set().union(*(task.idxs() for task in tasks)), reason)

    # The clock.

    def _limit(self, task):
        """When a task is stuck, and why."""
        limits = [(task.lease.deadline, "timed out after %d s" % task.lease.exec)] if task.lease.exec else []
        stall = self.w.stall_s or (0 if task.lease.exec else STALL_S * (len(task.lease.message["items"]) if self.whole else 1))
        if stall:
            limits.append((task.sign + stall, "no progress for %g s" % stall))
        return min(limits)

    def _watch(self):
        now = time.monotonic()
        for slot in self.slots:
            task = slot.task
            if task and task.kill_at:
                if now >= task.kill_at:
                    self._stop_handler(slot, task)
            elif task:
                limit, why = self._limit(task)
                if now >= limit:
                    self._stuck(slot, task, why)
            elif slot.body and not slot.ready and now > slot.started + START_S:
                self._not_started(slot, "broken", "not ready after %d s" % START_S)
        self._give_waiting_back("preempted", late=now)  # no GPU process became ready; that is not the pictures' fault
        for lease in self.leases.values():
            self._vouch(lease, now)
        if self.give_back_at and now >= self.give_back_at:
            self.give_back_at = None
            self._give_all_back("drain")
        if self.leases or not self.asked:
            self.idle_since = None
        elif self.idle_since is None:
            self.idle_since = now
        elif self.w.idle_s is not None and now - self.idle_since >= self.w.idle_s:
            self._drain()

    def _stuck(self, slot, task, why):
        log.warning("job %s: %s", task.lease.job, why)
        if task.idxs() == task.lease.working:
            self.port.send("quiet", task.lease.id)
        self._report(task, "timeout", why)
        self._stop_handler(slot, task)

    def _stop_handler(self, slot, task):
        """Interrupt a handler so that it can clean up, or kill its process if it has had that chance."""
        if task.interrupted or not slot.spec["isolated"] or self.w.cleanup_s <= 0:
            log.info("job %s: the handler did not return in time, killing its process", task.lease.job)
            self._replace(slot)
            return
        log.info("job %s: interrupting the handler", task.lease.job)
        task.interrupted, task.kill_at = True, time.monotonic() + self.w.cleanup_s
        slot.say("cancel", task.key)
        slot.say("interrupt", task.key)

    def _vouch(self, lease, now):
        """Tell the control process how long it may renew a lease on our word."""
        limits = [self._limit(slot.task)[0] for slot in self.slots if slot.task and slot.task.lease is lease]
        if any(task.lease is lease for task in self.waiting):
            limits.append(lease.deadline)
        if self.pipeline:
            limits += [task.sign + STALL_S for task in self.pipeline.uploading if task.lease is lease]
        limit = max(limits or [now])
        if lease.vouched is None or abs(limit - lease.vouched) > min(1.0, max(limit - now, 0) / 4):
            lease.vouched = limit
            self.port.send("until", lease.id, max(limit - now, 0.0))

    # Lives of GPU processes.

    def _spawn(self):
        if self._leaving():
            return
        for slot in self.slots:
            if not slot.body and time.monotonic() >= slot.start_at:
                slot.start()

    def _replace(self, slot, after=0.0):
        slot.kill()
        slot.start_at = time.monotonic() + after
        self._release_prefetched("preempted")  # the new process must load its model first

    def _kill(self, slot, cause, why):
        """End a process and report its pictures."""
        task = slot.task
        self._replace(slot)
        if task and not task.kill_at:
            self._report(task, cause, why)

    def _report(self, task, cause, why):
        if task.item is None:
            self._conclude(task, {"reason": cause if cause != "transient" else "failed: " + why})
            return
        result = _failed(cause, why)
        if task.began:
            result["gpu_ms"] = int((time.monotonic() - task.began) * 1000)
        self._conclude(task, {"result": result})

    def _gpu_died(self, slot):
        self._read(slot.link, lambda *message: self._from_gpu(slot, *message))  # its last words
        if not slot.body:
            return
        code, task = getattr(slot.body, "exitcode", None), slot.task
        if not slot.ready:
            self._not_started(slot, "died", "the GPU process exited before it was ready (%s); guard a top-level call to "
                              "run() with: if __name__ == \"__main__\"" % _death(code))
            return
        # Nobody here sent SIGKILL (137 is what a container or a shell makes of it): that was the kernel's OOM killer.
        cause = "oom" if code in (-9, 137) else "transient"
        if task and not task.kill_at or not self._leaving():
            log.warning("the GPU process died: %s", _death(code))
        self._kill(slot, cause, "the GPU process died: " + _death(code))

    def _not_started(self, slot, how, text, trace=None):
        slot.failures += 1
        if trace:
            log.error("%s", trace.rstrip())
        if self._leaving():
            self._replace(slot)
        elif how == "unfit":
            self._fail(Unfit("unfit: " + text))
        elif slot.failures >= STARTS or (how == "broken" and not self.ever_ready):
            self._fail(Unfit("the GPU process failed to start: " + text))
        else:
            log.warning("the GPU process failed to start, retrying: %s", text)
        self._replace(slot, random.uniform(0.5, 1.0) * 2 ** slot.failures)

    def _say_free(self):
        said = self._capacity()
        if said != self.said:
            self.said = said
            self.port.send("free", *said)

    def _capacity(self) -> tuple[int, list[str], int, int]:
        """Return the free slots, the loaded presets, the grants seen, and the turn if a prefetch is due or else 0."""
        now = self.planned_at = time.monotonic()
        idle = sum(slot.ready and not slot.task for slot in self.slots) - len(self.waiting)
        free = max(idle * self.w.slots if self.whole else idle, 0)
        turn = 0
        if self._leaving() or self.paused or (self.pipeline and not self.pipeline.may_lease(self.waiting)):
            free = 0
        elif self.pipeline and not free and self.pipeline.prefetch_at(self.waiting, now) <= now:
            turn = self.pipeline.turn
        loaded = sorted(set().union(*(slot.loaded for slot in self.slots)) - {None, ""})[:MOST_ITEMS]
        return free, loaded, self.granted, turn

    # The end.

    def _leaving(self):
        return self.w.draining.is_set()

    def _fail(self, error):
        if not self.failure:
            self.failure = error
        self._drain()

    def _drain(self):
        if self._leaving():
            return
        log.info("worker %s is draining", self.w.worker_id)
        self.w.draining.set()
        now = time.monotonic()
        self.give_back_at, self.part_by = now + self.w.grace_s, now + self.w.grace_s + LAST_WORDS_S
        self.port.send("drain")
        if self.w.grace_s > 0:
            self._give_waiting_back("drain")
        else:
            self._give_all_back("drain")

    def _finished(self):
        if not self._leaving():
            return False
        now = time.monotonic()
        if self.quit_by is None:
            if self.leases or not (self.parted or now >= self.part_by):
                return False
            self.quit_by = now + max(LAST_WORDS_S, self.w.cleanup_s) + 2
            self.port.send("quit")
            for slot in self.slots:
                if slot.body and not slot.task:
                    slot.say("stop")
        busy = [slot for slot in self.slots if slot.task and slot.body]
        return now >= self.quit_by or (not self.control.is_alive() and not busy)

    def _abandon(self):
        """The program ends while run() is still in a daemon thread."""
        for body in [self.control] + [slot.body for slot in self.slots if slot.spec["isolated"]]:
            if body is not None and body.pid:
                _kill_group(body)

    def _close(self):
        atexit.unregister(self._abandon)
        for slot in self.slots:
            if slot.body:
                if not slot.task:
                    slot.say("stop")
                    slot.body.join(1)
                slot.kill()
        if self.control.is_alive():
            self.control.kill()
        self.control.join(1)
        if not self.link.closed:
            self._read(self.link, lambda verb, *rest: log.log(*rest) if verb == "log" else None)
            self.link.close()
        if self.pipeline:
            self.pipeline.close()
        self.spool.close()
        log.info("worker %s stopped", self.w.worker_id)


def _death(code):
    if code is None:
        return "unknown reason"
    if code < 0:
        with contextlib.suppress(ValueError):
            return signal.Signals(-code).name
    return "exit code %d" % code


def _functions_spec(worker, handler):
    """How a GPU process finds its functions: pickled, which for functions is by name."""
    functions = (handler, worker.fitness, worker.setup)
    root = logging.getLogger()
    spec = {"functions": functions, "isolated": False, "needs_main": False, "endpoints": worker.endpoints, "ca": worker.ca,
            "parent": os.getpid(), "level": root.level if root.handlers else None, "format": LINE,
            "token": worker.token if isinstance(handler, _Bridge) else ""}  # nobody else needs it there
    try:
        spec["functions"] = pickle.dumps(functions)
        spec["needs_main"] = b"__main__" in spec["functions"]
        if spec["needs_main"] and not getattr(sys.modules["__main__"], "__file__", None):
            raise TypeError("the main program is not a file")
        spec["isolated"] = True
    except (pickle.PicklingError, TypeError, AttributeError) as error:
        spec.update(functions=functions, needs_main=False)
        log.warning("the handler cannot be imported by a subprocess, so it runs in a thread and cannot be killed: %s", error)
    return spec


def _find_gpu():
    """(name, MB) of the first GPU as nvidia-smi tells, or (None, None)."""
    if not shutil.which("nvidia-smi"):
        return None, None
    try:
        query = ["nvidia-smi", "--query-gpu=name,memory.total", "--format=csv,noheader,nounits"]
        told = subprocess.run(query, capture_output=True, text=True, timeout=10).stdout
        name, _, memory = told.partition("\n")[0].rpartition(",")
        return name.strip() or None, int(memory)
    except (OSError, ValueError, subprocess.SubprocessError):
        return None, None


class Worker:
    """Takes pictures from the queue and hands them to a function, `slots` at a time, each in a process of its own.

    slots: 1 unless given, which is right for one GPU. Each process loads its own model, once; give 2 where two fit. A bridge has one
    process, and it gets a whole job in one message unless you give slots, which then limit the items of a message.

    endpoints: the nodes, ["http://10.0.0.1:8080", ...]; give all of them.   token: the worker token, wrk_...
    worker_id: unique among workers; give a name that survives a restart, and the cluster has the leases of a crashed worker back
    the moment it is up again (default: host and process).
    presets: what it can do; empty means everything.                         ca: PEM file with the CA that signed the nodes' HTTPS certificates.
    wait_s: how long one poll may be parked, up to 60.                       gpu, vram_mb: as nvidia-smi says, unless given.
    reads: media types that your function reads, as ["image/webp", "image/heic"]; JPEG and PNG it has to. max_megapixels: 64 or 128.
    What it does not read waits for another worker; without them it gets every picture.
    grace_s: how long pictures in work may take to finish after SIGTERM; 0 gives them back at once.
    fitness: called in each GPU process before it gets work; raises, or returns False or a text, if this machine is not fit.
    setup: called after that, to load models; may return the presets that are warm.
    stall_s: a picture without a sign of life (any call of ctx) for so long is stuck; None: see the top of this file.
    cancel_s: how long the function may take to return when nobody wants its picture any more, before Canceled is raised in it.
    cleanup_s: how long it may then take to clean up, before its process is killed.
    spool: a directory for results that are not delivered yet (default: in the system's temporary one).
    idle_s: run() returns when there was no work for so long, for a worker that is woken when there is some; None: never.
    pipeline: prefetch inputs and upload outputs while the model runs. Your function must not rely on an output being stored when
    upload_output() returns. A bridge ignores it.

    fitness and setup are functions or "module:function", as the handler is.
    """

    def __init__(self, endpoints, token, worker_id=None, presets=(), slots=None, wait_s=30, grace_s=0.0, ca=None, fitness=None,
                 setup=None, stall_s=None, cancel_s=0.5, spool=None, gpu=None, vram_mb=None, idle_s=None, reads=(),
                 max_megapixels=None, cleanup_s=CLEANUP_S, pipeline=False):
        self.nodes = Nodes(endpoints, token, ca)
        self.endpoints, self.token, self.ca = list(endpoints), token, ca
        self.worker_id = worker_id or "%s-%d" % (socket.gethostname(), os.getpid())
        self.presets, self.wait_s, self.grace_s = list(presets), int(wait_s), grace_s
        self.slots = slots if slots is None else max(int(slots), 1)
        self.fitness, self.setup, self.stall_s, self.cancel_s = fitness, setup, stall_s, cancel_s
        self.spool, self.gpu, self.vram_mb, self.idle_s = spool, gpu, vram_mb, idle_s
        self.reads, self.max_megapixels = list(reads), max_megapixels
        self.draining = threading.Event()  # asks for no more work
        self.cleanup_s, self.pipeline = cleanup_s, pipeline
        self._whole_jobs = False  # remembers that run() chose the slots of a bridge
        self._bell, self._ring = socket.socketpair()  # Windows can wait for sockets, but not for os.pipe()
        self._ring.setblocking(False)
        weakref.finalize(self, self._bell.close)
        weakref.finalize(self, self._ring.close)

    def run(self, handler):
        """Work until stop(), SIGTERM, SIGINT or the cluster's directive exit, then drain and return.

        handler is a function of a Context, its name as "module:function", or a bridge. Raises Unfit if this machine cannot work,
        and Refused if the cluster rejected this worker at all, as with a wrong token.
        """
        if getattr(multiprocessing.current_process(), "_inheriting", False):
            return  # a GPU process imports the program that started it, to find the function
        if isinstance(handler, _Bridge):
            handler = _Bridge(handler.process_job)
            self._whole_jobs = self._whole_jobs or self.slots is None
            handler.whole_job = self._whole_jobs
        if self.slots is None:
            self.slots = WHOLE_ITEMS if isinstance(handler, _Bridge) else 1
        if not self.gpu and not self.vram_mb:
            self.gpu, self.vram_mb = _find_gpu()
        previous = {}
        if threading.current_thread() is threading.main_thread():  # elsewhere signals cannot be caught; use stop()
            for number in (signal.SIGTERM, signal.SIGINT):
                previous[number] = signal.signal(number, lambda *_: self.stop())
        log.info("worker %s started: slots %d, presets %s", self.worker_id, self.slots, self.presets or "all")
        try:
            _Supervisor(self, handler).run()
        finally:
            for number, action in previous.items():
                signal.signal(number, action)

    def stop(self):
        """Begin the drain. Safe from any thread and from a signal handler; run() returns soon after."""
        # Only a byte: a signal may interrupt this very thread while it holds the lock that anything more would need.
        with contextlib.suppress(OSError):  # a full buffer has enough of them
            self._ring.send(b".")


def main(argv=None):
    parser = argparse.ArgumentParser(description="Run a Stoker worker around a Python function.")
    parser.add_argument("--endpoints", required=True, help="comma-separated node URLs")
    parser.add_argument("--token", default=os.environ.get("STOKER_WORKER_TOKEN"),
                        help="worker token; prefer STOKER_WORKER_TOKEN, which other users of the host cannot see")
    parser.add_argument("--handler", required=True, metavar="MODULE:FUNCTION", help="function that is called with a Context for each item")
    parser.add_argument("--bridge", action="store_true", help="call the handler as process_job(message)")
    parser.add_argument("--fitness", metavar="MODULE:FUNCTION", help="function that checks this host before any work is leased")
    parser.add_argument("--setup", metavar="MODULE:FUNCTION", help="function that loads models in each GPU process")
    parser.add_argument("--worker-id", help="worker ID; use one that is stable across restarts (default: host and PID)")
    parser.add_argument("--presets", default="", help="comma-separated presets to accept (default: all)")
    parser.add_argument("--reads", default="", help="comma-separated media types to accept besides JPEG and PNG (default: any)")
    parser.add_argument("--max-megapixels", type=int, choices=(64, 128), help="leave larger images to other workers")
    parser.add_argument("--slots", type=int, help="concurrent items, each in its own process and model (default: 1); "
                        "with --bridge, items per message (default: the whole job)")
    parser.add_argument("--pipeline", action="store_true",
                        help="prefetch inputs and upload outputs in the background while the model runs")
    parser.add_argument("--grace", type=float, default=0.0, help="seconds that running items get to finish after SIGTERM")
    parser.add_argument("--stall", type=float, help="seconds without progress after which an item counts as stuck")
    parser.add_argument("--cancel-grace", type=float, default=0.5,
                        help="seconds that a canceled handler gets to return before Canceled is raised in it")
    parser.add_argument("--cleanup", type=float, default=CLEANUP_S,
                        help="seconds that it then gets to clean up before its process is killed (default: %(default)g)")
    parser.add_argument("--idle", type=float, help="exit after this many seconds without work (default: never)")
    parser.add_argument("--spool", metavar="DIR", help="directory for results that are not yet delivered, and for the files of --pipeline")
    parser.add_argument("--gpu", help="GPU name to report (default: from nvidia-smi)")
    parser.add_argument("--vram-mb", type=int)
    parser.add_argument("--ca", help="PEM file with the CA that signed the nodes' HTTPS certificates")
    args = parser.parse_args(argv)
    if not args.token:
        parser.error("--token or STOKER_WORKER_TOKEN is required")
    for flag in ("handler", "fitness", "setup"):
        if getattr(args, flag) and not all(getattr(args, flag).partition(":")[::2]):
            parser.error("--%s: must be module:function" % flag)
    logging.basicConfig(level=logging.INFO, format=LINE)
    sys.path.insert(0, os.getcwd())
    worker = Worker(args.endpoints.split(","), args.token, args.worker_id, [p for p in args.presets.split(",") if p], args.slots,
                    grace_s=args.grace, ca=args.ca, fitness=args.fitness, setup=args.setup, stall_s=args.stall,
                    cancel_s=args.cancel_grace, spool=args.spool, gpu=args.gpu, vram_mb=args.vram_mb, idle_s=args.idle,
                    reads=[r for r in args.reads.split(",") if r], max_megapixels=args.max_megapixels, cleanup_s=args.cleanup,
                    pipeline=args.pipeline)
    try:
        worker.run(bridge(args.handler) if args.bridge else args.handler)
    except Refused as refused:
        sys.exit("the cluster rejected this worker: %s" % refused)
    except Unfit as unfit:
        sys.exit("this host is unfit for work: %s" % unfit)


if __name__ == "__main__":
    # A handler that imports stoker_worker must meet these classes in every process, not a second copy of them.
    sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
    importlib.import_module("stoker_worker").main()
