"""Executes one prepared statement at a fixed rate. The Python driver would take much of the cores that it shares."""

from __future__ import annotations

import math
import select
import socket
import struct
import threading
import time
from collections.abc import Iterator

HEADER = struct.Struct(">BBhBi")  # Protocol v4: version, flags, stream, opcode, length.
ERROR, STARTUP, PREPARE, EXECUTE = 0x00, 0x01, 0x09, 0x0A
ALL, LOCAL_QUORUM, HAS_VALUES = 5, 6, 1


def _frame(stream: int, opcode: int, body: bytes) -> bytes:
    return HEADER.pack(4, 0, stream, opcode, len(body)) + body


class PacedWriter(threading.Thread):
    """The statement has `markers` of type int, which all get 0, 1, 2 and so on. Starts at once."""

    def __init__(
        self,
        contact_point: str,
        text: str,
        rate: float = math.inf,
        count: float = math.inf,
        markers: int = 1,
        consistency: int = LOCAL_QUORUM,
    ) -> None:
        super().__init__(daemon=True)
        self.acknowledged = self.errors = 0
        self.seconds = 0.0
        self._rate, self._count, self._markers, self._consistency = rate, count, markers, consistency
        self._streams = list(range(1024 if math.isfinite(rate) else max(128 // markers, 16)))
        host, port = contact_point.rsplit(":", 1)
        self._socket = socket.create_connection((host, int(port)))
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._received = b""
        self._ask(STARTUP, b"\0\1\0\x0bCQL_VERSION\0\x053.0.0")
        result = self._ask(PREPARE, struct.pack(">i", len(text)) + text.encode())
        self._statement = result[4 : 6 + int.from_bytes(result[4:6], "big")]
        self.start()

    def stop(self) -> None:
        self._count = 0
        self.join()

    def run(self) -> None:
        began, sent = time.monotonic(), 0
        while sent < self._count or sent > self.acknowledged + self.errors:
            due = min(self._count, (time.monotonic() - began + 1e-9) * self._rate)
            frames = []
            while sent < due and self._streams:
                values = struct.pack(">HBH", self._consistency, HAS_VALUES, self._markers)
                values += struct.pack(">ii", 4, sent) * self._markers
                frames.append(_frame(self._streams.pop(), EXECUTE, self._statement + values))
                sent += 1
            self._socket.sendall(b"".join(frames))
            if select.select([self._socket], [], [], 0.005)[0]:
                for stream, opcode, _ in self._responses():
                    self._streams.append(stream)
                    self.errors += opcode == ERROR
                    self.acknowledged += opcode != ERROR
        self.seconds = time.monotonic() - began
        self._socket.close()

    def _ask(self, opcode: int, body: bytes) -> bytes:
        self._socket.sendall(_frame(0, opcode, body))
        while not (responses := list(self._responses())):
            pass
        _, kind, answer = responses[0]
        assert kind != ERROR, answer
        return answer

    def _responses(self) -> Iterator[tuple[int, int, bytes]]:
        """Waits for some bytes, and yields the frames that are complete."""
        more = self._socket.recv(1 << 18)
        assert more, "the server closed the connection"
        data, at = self._received + more, 0
        while len(data) - at >= HEADER.size:
            _, _, stream, opcode, length = HEADER.unpack_from(data, at)
            end = at + HEADER.size + length
            if end > len(data):
                break
            yield stream, opcode, data[at + HEADER.size : end]
            at = end
        self._received = data[at:]
