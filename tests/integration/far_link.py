"""A TCP forwarder that puts a cluster far away. It has its own process, so that a busy test does not delay it."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator


class FarLink:
    def __init__(self, listen: str, process: subprocess.Popen[str]) -> None:
        self.listen, self._process = listen, process

    def set(self, round_trip: float | None) -> None:
        """Seconds. None cuts the link: connections end, and what is on its way is lost."""
        assert self._process.stdin and self._process.stdout
        print("cut" if round_trip is None else round_trip, file=self._process.stdin, flush=True)
        assert self._process.stdout.readline() == "ok\n", "the link has ended"


@contextlib.contextmanager
def far_link(listen: str, to: str, round_trip: float) -> Iterator[FarLink]:
    command = [sys.executable, __file__, listen, to]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        link = FarLink(listen, process)
        link.set(round_trip)
        yield link


class _Forwarder:
    def __init__(self, listen: str, to: str) -> None:
        self._listen, self._to = (address.rsplit(":", 1) for address in (listen, to))
        self._delay = 0.0
        self._writers: set[asyncio.StreamWriter] = set()

    async def _carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        loop = asyncio.get_running_loop()
        on_the_way: collections.deque[bytes] = collections.deque()

        def arrive() -> None:
            data = on_the_way.popleft()
            if not data:
                writer.close()
                self._writers.discard(writer)
            elif not writer.is_closing():
                writer.write(data)

        self._writers.add(writer)
        data = b"?"
        while data:
            try:
                data = await reader.read(1 << 18)
            except OSError:
                data = b""
            on_the_way.append(data)
            loop.call_later(self._delay, arrive)

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            far_reader, far_writer = await asyncio.open_connection(self._to[0], int(self._to[1]))
        except OSError:
            writer.close()
            return
        await asyncio.gather(self._carry(reader, far_writer), self._carry(far_reader, writer))

    async def obey(self) -> None:
        server = None
        while order := (await asyncio.to_thread(sys.stdin.readline)).strip():
            if order != "cut":
                self._delay = float(order) / 2
                server = server or await asyncio.start_server(self._forward, self._listen[0], int(self._listen[1]))
            elif server:
                server.close()
                server = None
                while self._writers:
                    self._writers.pop().transport.abort()
            print("ok", flush=True)
        os._exit(0)  # The connections end with the process.


if __name__ == "__main__":
    asyncio.new_event_loop().run_until_complete(_Forwarder(*sys.argv[1:]).obey())
