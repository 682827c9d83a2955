#!/usr/bin/env python3
"""Measure the share of time that a Python worker's model is busy while the queue is full.

    python3 bench_busy.py --stoker ./stoker --baseline /path/to/an/older/stoker_worker.py

It starts three nodes on loopback, each behind a proxy that adds a round-trip time. Every job has
one 3 MB photo. The handler downloads it, sleeps in place of a model, and uploads a result of the
same size and a 30 kB preview. Only the sleep counts as busy.
"""
from __future__ import annotations

import argparse
import contextlib
import json
import math
import os
import queue
import re
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

WARM_UP_ITEMS = 5
INITIAL_WINDOW = 10 * 1460  # bytes that TCP sends in the first round trip of a connection

HANDLER = """
import os, time

def process(ctx):
    photo = ctx.download()
    began = time.monotonic()
    time.sleep(float(os.environ["MODEL_S"]))
    print(began, time.monotonic(), flush=True)
    ctx.upload_output(photo)
    ctx.upload_preview(photo[:30000])
"""


class DelayingProxy:
    """A TCP proxy that models a round-trip time, including the handshake and slow start."""

    def __init__(self, port: int, rtt_s: float) -> None:
        self._port, self._rtt_s = port, rtt_s
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = "http://127.0.0.1:%d" % self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            client, _ = self._listener.accept()
            threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        time.sleep(self._rtt_s)  # the handshake
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self._port)) as node:
            responses = threading.Thread(target=self._forward, args=(node, client), daemon=True)
            responses.start()
            self._forward(client, node)
            responses.join()

    def _forward(self, source: socket.socket, target: socket.socket) -> None:
        in_flight: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
        writer = threading.Thread(target=self._deliver, args=(in_flight, target), daemon=True)
        writer.start()
        first, total = 0.0, 0
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                now = time.monotonic()
                first, total = first or now, total + len(data)
                round_trips = math.floor(math.log2(total / INITIAL_WINDOW + 1))  # the window doubles in each
                in_flight.put((max(now, first + round_trips * self._rtt_s) + self._rtt_s / 2, data))
        in_flight.put((time.monotonic() + self._rtt_s / 2, b""))
        writer.join()

    @staticmethod
    def _deliver(in_flight: queue.SimpleQueue[tuple[float, bytes]], target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                due, data = in_flight.get()
                time.sleep(max(due - time.monotonic(), 0))
                if not data:
                    target.shutdown(socket.SHUT_WR)
                    return
                target.sendall(data)


class Cluster:
    """Three nodes, and one user who may queue any number of jobs."""

    def __init__(self, stoker: str, directory: Path, cleanup: contextlib.ExitStack) -> None:
        self._stoker, self.directory = stoker, directory
        ports = free_ports(6)
        self.ports = ports[:3]
        self._run("init", "--out", ".", *("--node=n%d=127.0.0.1:%d:%d" % (n, ports[n], ports[n + 3]) for n in range(3)))
        for n in range(3):
            command = [stoker, "serve", "--config", "n%d/stoker.toml" % n]
            cleanup.enter_context(running(command, cwd=directory, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        for port in self.ports:
            wait_until(lambda: is_ready(port))
        self.worker_token = re.findall(r"wrk_[\w-]+", (directory / "operator.toml").read_text())[0]
        self._run("config", "pull")
        settings = directory / "stoker.app.toml"
        settings.write_text(re.sub(r"(?m)^(\s*(?:max_concurrency|start_credits)) = .*", r"\1 = 10000", settings.read_text()))
        self._run("deploy", "--yes")
        self._token = ""
        self._token = self._call("/auth/anon", {})["token"]

    def submit(self, photo: bytes) -> str:
        ticket = self._call("/jobs", {"preset": "interior", "item_count": 1})
        upload = urllib.request.Request(ticket["presigned_urls"][0]["url"], photo, {"Content-Type": "image/png"}, method="PUT")
        urllib.request.urlopen(upload).close()
        path = "/jobs/%s" % ticket["job_id"]
        self._call(path + "/confirm-upload", {})
        self._call(path + "/execute", {"concepts": {"Wall": {"action": "recolor", "value": "#88aacc"}}})
        return path

    def is_done(self, job_path: str) -> bool:
        return bool(self._call(job_path, None)["job"]["status"] == "done")

    def _call(self, path: str, body: object) -> Any:
        headers = {"Authorization": "Bearer " + self._token} if self._token else {}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request("http://127.0.0.1:%d%s" % (self.ports[0], path), data,
                                         {"Content-Type": "application/json", **headers})
        with urllib.request.urlopen(request) as response:
            return json.load(response)["data"]

    def _run(self, *args: str) -> None:
        env = dict(os.environ, STOKER_OPERATOR=str(self.directory / "operator.toml"))
        subprocess.run([self._stoker, *args], cwd=self.directory, env=env, check=True, stdout=subprocess.DEVNULL)


def busy_share(cluster: Cluster, endpoints: list[str], worker: list[str], items: int, model_s: float) -> float:
    """Queue jobs, run a worker until all are done, and return the model's share of the time after the warm-up."""
    photo = noise_png(1000)
    jobs = [cluster.submit(photo) for _ in range(WARM_UP_ITEMS + items)]
    command = [sys.executable, *worker, "--endpoints", ",".join(endpoints), "--handler", "handler:process", "--spool", "spool"]
    env = dict(os.environ, STOKER_WORKER_TOKEN=cluster.worker_token, MODEL_S=str(model_s))
    with open(cluster.directory / "worker.log", "w") as log, \
            running(command, cwd=cluster.directory, env=env, stdout=subprocess.PIPE, stderr=log) as process:
        assert process.stdout
        lines = [process.stdout.readline() for _ in jobs]
        if not all(lines):
            sys.exit("the worker exited:\n" + Path(log.name).read_text())
        for job in jobs:
            wait_until(lambda: cluster.is_done(job))
    spans = [tuple(map(float, line.split())) for line in lines]
    busy = sum(end - began for began, end in spans[WARM_UP_ITEMS:])
    return busy / (spans[-1][1] - spans[WARM_UP_ITEMS - 1][1])


def noise_png(side: int) -> bytes:
    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    rows = b"".join(b"\0" + os.urandom(3 * side) for _ in range(side))
    header = struct.pack(">IIBBBBB", side, side, 8, 2, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", zlib.compress(rows, 0)) + chunk(b"IEND", b"")


@contextlib.contextmanager
def running(command: list[str], **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.terminate()


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as sockets:
        ports = [sockets.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]
    return ports


def is_ready(port: int) -> bool:
    try:
        urllib.request.urlopen("http://127.0.0.1:%d/ready" % port).close()
    except OSError:
        return False
    return True


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        if time.monotonic() > deadline:
            sys.exit("timed out waiting for the cluster")
        time.sleep(0.05)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--stoker", required=True, type=Path, help="path of the stoker binary")
    parser.add_argument("--baseline", type=Path,
                        help="stoker_worker.py to compare with (default: this SDK without --pipeline)")
    parser.add_argument("--rounds", type=int, default=3, help="pairs of runs (default: %(default)s)")
    parser.add_argument("--items", type=int, default=30, help="measured jobs per run (default: %(default)s)")
    parser.add_argument("--model-ms", type=float, default=200, help="model time per item (default: %(default)s)")
    parser.add_argument("--rtt-ms", type=float, default=20, help="round-trip time to the nodes (default: %(default)s)")
    args = parser.parse_args()
    sdk = str(Path(__file__).resolve().with_name("stoker_worker.py"))
    workers = {"baseline": [os.path.abspath(args.baseline or sdk)], "pipeline": [sdk, "--pipeline"]}
    shares: dict[str, list[float]] = {name: [] for name in workers}
    with contextlib.ExitStack() as cleanup:
        directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="stoker-busy-")))
        (directory / "handler.py").write_text(HANDLER)
        cluster = Cluster(os.path.abspath(args.stoker), directory, cleanup)
        endpoints = [DelayingProxy(port, args.rtt_ms / 1000).url for port in cluster.ports]
        for number in range(1, args.rounds + 1):
            for name, worker in workers.items():
                shares[name].append(100 * busy_share(cluster, endpoints, worker, args.items, args.model_ms / 1000))
                print("round %d, %s: %.1f%% busy" % (number, name, shares[name][-1]), flush=True)
    for name, values in shares.items():
        print("%s: median %.1f%%, range %.1f-%.1f%%" % (name, statistics.median(values), min(values), max(values)))


if __name__ == "__main__":
    main()
