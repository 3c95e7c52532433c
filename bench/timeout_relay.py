"""A relay before each node, which lets a share of the requests time out and makes marked reads slow.

It has its own process, so that the benchmark's clients do not delay it. It must see frames, so it offers neither
protocol v5 nor compression. It listens on another port of the node's address, and hides `system.peers_v2`.
A client then reads `system.peers`, which has no ports, and reaches every node through the relay.
It writes a line for each request to a trace, which busy_profile.py reads.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import itertools
import json
import os
import re
import struct
import subprocess
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple, TextIO

from scylla_shim import wire

PORT, NODE_PORT = 9042, 9043
MESSAGE = "timed out by the relay"
SLOW_MARK = "slow_report"  # A SELECT with this word is slow.
TIMEOUT = 2.0  # Seconds until the error. It is Cassandra's default for a write.
LATE = 3.0  # Seconds from the error until a late request reaches the node.
FATES = ("response_lost", "request_late", "request_lost")
HEADER = struct.Struct(">BBhBi")
WRITE_TIMEOUT, READ_TIMEOUT, LOCAL_QUORUM = 0x1100, 0x1200, 6
WRITE_TYPES = {"write": "SIMPLE", "batch": "UNLOGGED_BATCH", "conditional": "CAS", "counter": "COUNTER"}
OPCODES = {wire.STARTUP: "STARTUP", wire.OPTIONS: "OPTIONS", wire.PREPARE: "PREPARE", wire.BATCH: "BATCH"}


class TimeoutRelay:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.pid, self._process = process.pid, process

    def set(self, share: float, slow_seconds: float) -> None:
        self._order(f"set {share} {slow_seconds}")

    def take(self) -> Counter[str]:
        """The timeouts since the last order, by kind of request and fate."""
        return self._order("take")

    def _order(self, line: str) -> Counter[str]:
        assert self._process.stdin and self._process.stdout
        print(line, file=self._process.stdin, flush=True)
        answer = self._process.stdout.readline()
        assert answer, "the relay has ended"
        return Counter(json.loads(answer))


@contextlib.contextmanager
def timeout_relay(keyspace: str, hosts: list[str], trace: Path) -> Iterator[TimeoutRelay]:
    """Only statements on `keyspace` time out. Penumbra's own are among them."""
    command = [sys.executable, __file__, keyspace, str(trace), *hosts]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        relay = TimeoutRelay(process)
        relay.set(0, 0)
        yield relay


class _Frame(NamedTuple):
    version: int
    flags: int
    stream: int
    opcode: int
    body: bytes

    def encoded(self) -> bytes:
        return HEADER.pack(*self[:4], len(self.body)) + self.body

    def error(self, code: int, message: str, details: bytes = b"") -> _Frame:
        body = struct.pack(">i", code) + wire.string(message) + details
        return _Frame(self.version | 0x80, 0, self.stream, wire.ERROR, body)

    def timeout(self, kind: str) -> _Frame:
        replicas = struct.pack(">Hii", LOCAL_QUORUM, 1, 2)
        if kind in WRITE_TYPES:
            return self.error(WRITE_TIMEOUT, MESSAGE, replicas + wire.string(WRITE_TYPES[kind]))
        return self.error(READ_TIMEOUT, MESSAGE, replicas + b"\0")


async def _read_frame(reader: asyncio.StreamReader) -> _Frame:
    version, flags, stream, opcode, length = HEADER.unpack(await reader.readexactly(HEADER.size))
    return _Frame(version, flags, stream, opcode, await reader.readexactly(length))


@functools.lru_cache(4096)
def _label(opcode: int, text: bytes) -> str:
    """One short line."""
    return OPCODES.get(opcode) or repr(re.sub(rb"^SELECT .*? FROM", b"SELECT FROM", text)[:60])[2:-1]


def _level(request: _Frame) -> int:
    if request.opcode != wire.EXECUTE:
        return -1
    body = wire.In(request.body)
    body.short_bytes()
    return int(body.u16())


class _Plan:
    """Decides which requests time out. Each kind is counted apart, so that a rare kind gets its share too."""

    def __init__(self, keyspace: str, trace: TextIO) -> None:
        self.trace = trace
        self.share = self.slow_seconds = 0.0
        self.injected: Counter[str] = Counter()
        self.prepared: dict[bytes, bytes] = {}  # The text of each id.
        self._keyspace = keyspace.encode()
        self._credit: dict[str, float] = defaultdict(lambda: 0.9)
        self._fates: dict[str, Iterator[str]] = defaultdict(lambda: itertools.cycle(FATES))

    def text_of(self, request: _Frame) -> bytes:
        if request.opcode == wire.EXECUTE:
            return self.prepared.get(wire.In(request.body).short_bytes(), b"")
        return bytes(wire.In(request.body).long_string()) if request.opcode in (wire.QUERY, wire.PREPARE) else b""

    def kind_of(self, request: _Frame, text: bytes) -> str | None:
        if request.opcode == wire.BATCH:
            return "batch"
        if request.opcode == wire.PREPARE or self._keyspace + b"." not in text.replace(b'"', b""):
            return None
        if text.startswith(b"SELECT"):
            return "slow_read" if SLOW_MARK.encode() in text else "read"
        return "conditional" if b" IF " in text else "counter" if b"counts" in text else "write"

    def fate_of(self, kind: str) -> str | None:
        self._credit[kind] += self.share
        if self._credit[kind] < 1:
            return None
        self._credit[kind] -= 1
        fate = next(self._fates[kind])
        self.injected[f"{kind} {fate}"] += 1
        return fate


class _Connection:
    def __init__(self, plan: _Plan, host: str, client: asyncio.StreamWriter, node: asyncio.StreamWriter) -> None:
        self._plan, self._host, self._client, self._node = plan, host, client, node
        self._startup = b""
        self._on_response: dict[int, Callable[[_Frame], None]] = {}  # By stream.
        self._sent: dict[int, tuple[float, int, int, str]] = {}  # By stream: the time, size, level and label.
        self.late: list[asyncio.Task[None]] = []

    def request(self, request: _Frame) -> None:
        text = self._plan.text_of(request)
        kind = self._plan.kind_of(request, text)
        if b"system.peers_v2" in text:
            self._answer(request.error(wire.INVALID, "table peers_v2 does not exist"))
            return
        self._sent[request.stream] = time.time(), len(request.body), _level(request), _label(request.opcode, text)
        if kind and (fate := self._plan.fate_of(kind)):
            self._trace(request.stream, time.time() + TIMEOUT, 0, f"injected {fate}")
            self._time_out(request, kind, fate)
            return
        if request.opcode == wire.STARTUP:
            self._startup = request.encoded()
        elif request.opcode == wire.PREPARE:
            self._on_response[request.stream] = functools.partial(self._note_prepared, text)
        elif kind == "slow_read":
            self._on_response[request.stream] = functools.partial(self._answer_after, self._plan.slow_seconds)
        self._node.write(request.encoded())

    def response(self, response: _Frame) -> None:
        outcome = f"error 0x{response.body[2:4].hex()}" if response.opcode == wire.ERROR else "ok"
        self._trace(response.stream, time.time(), len(response.body), outcome)
        if response.opcode == wire.SUPPORTED:
            offer = {"CQL_VERSION": ["3.4.6"], "PROTOCOL_VERSIONS": ["3/v3", "4/v4"], "COMPRESSION": []}
            response = response._replace(body=wire.string_multimap(offer))
        self._on_response.pop(response.stream, self._answer)(response)

    def _trace(self, stream: int, ended: float, response_size: int, outcome: str) -> None:
        if sent := self._sent.pop(stream, None):
            began, size, level, label = sent
            times, size = f"{began:.6f}\t{ended - began:.6f}", max(size, response_size)
            self._plan.trace.write(f"{times}\t{self._host}\t{size}\t{level}\t{outcome}\t{label}\n")

    def _time_out(self, request: _Frame, kind: str, fate: str) -> None:
        error = request.timeout(kind)
        if fate == "response_lost":  # The error follows the response, because it frees the stream for another request.
            self._on_response[request.stream] = lambda _: self._answer_after(TIMEOUT, error)
            self._node.write(request.encoded())
            return
        self._answer_after(TIMEOUT, error)
        if fate == "request_late":
            self.late.append(asyncio.create_task(self._send_late(request)))

    async def _send_late(self, request: _Frame) -> None:
        """Uses a connection of its own, because the request's stream is in use again."""
        await asyncio.sleep(TIMEOUT + LATE)
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):  # The node may have been killed.
            reader, writer = await asyncio.open_connection(self._host, NODE_PORT)
            with contextlib.closing(writer):
                for frame in (self._startup, request.encoded()):
                    writer.write(frame)
                    await _read_frame(reader)

    def _note_prepared(self, text: bytes, response: _Frame) -> None:
        if response.opcode == wire.RESULT:
            body = wire.In(response.body)
            for _ in range(body.u16() if response.flags & wire.WARNING else 0):
                body.string()
            body.i32()
            self._plan.prepared[body.short_bytes()] = text
        self._answer(response)

    def _answer_after(self, seconds: float, response: _Frame) -> None:
        asyncio.get_running_loop().call_later(seconds, self._answer, response)

    def _answer(self, response: _Frame) -> None:
        if not self._client.is_closing():
            self._client.write(response.encoded())


async def _carry(reader: asyncio.StreamReader, handle: Callable[[_Frame], None], to: asyncio.StreamWriter) -> None:
    with contextlib.closing(to), contextlib.suppress(OSError, asyncio.IncompleteReadError):
        while True:
            handle(await _read_frame(reader))


async def _serve(plan: _Plan, host: str, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
    try:
        responses, node = await asyncio.open_connection(host, NODE_PORT, limit=1 << 20)
    except OSError:
        client.close()
        return
    connection = _Connection(plan, host, client, node)
    await asyncio.gather(_carry(requests, connection.request, node), _carry(responses, connection.response, client))
    await asyncio.gather(*connection.late)


async def _obey(keyspace: str, trace: str, *hosts: str) -> None:
    plan = _Plan(keyspace, Path(trace).open("w"))  # noqa: SIM115 (it ends with the process)
    for host in hosts:
        await asyncio.start_server(functools.partial(_serve, plan, host), host, PORT, limit=1 << 20)
    while order := (await asyncio.to_thread(sys.stdin.readline)).split():
        if order[0] == "set":
            plan.share, plan.slow_seconds = map(float, order[1:])
        plan.trace.flush()
        print(json.dumps(plan.injected), flush=True)
        plan.injected.clear()
    os._exit(0)  # The connections end with the process.


if __name__ == "__main__":
    asyncio.new_event_loop().run_until_complete(_obey(*sys.argv[1:]))
