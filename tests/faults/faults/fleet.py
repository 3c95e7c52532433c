"""Several proxies on etcd, with a TCP proxy on each way between them: they take the place of one process in a round."""

from __future__ import annotations

import random
import threading
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from members import Etcd, Member, leader_of
from support import Penumbra, eventually

from .stage import Process, Stage
from .tcp import TcpProxy


class FleetProcess(Process):
    """One of them."""

    def __init__(self, number: int, home: Path, stage: Stage, flags: tuple[str, ...], etcd: str) -> None:
        self._address = str(ip_address(stage.address) + 2 + number)
        self.to_etcd = TcpProxy(f"{self._address}:2379", etcd).start()
        self.to_here = TcpProxy(f"{self._address}:9043", f"{self._address}:9042").start()
        self.serves = False
        super().__init__(home / f"proxy{number}", stage, flags)

    def _made(self, home: Path, stage: Stage, flags: tuple[str, ...]) -> Penumbra:
        self.member = Member(home, stage.sides["source"].proxy.listen, stage.sides["target"].proxy.listen, flags,
                             address=self._address, etcd=self.to_etcd.listen, others_find_it_at=self.to_here.listen)
        return self.member

    def start(self) -> None:
        super().start()
        self.serves = True

    def stop(self) -> None:
        self.serves = False
        super().stop()

    def kill9(self) -> None:
        self.serves = False
        super().kill9()

    def found_dead(self) -> str:
        """Why it ended by itself. Only a start may fail."""
        if not self.serves:
            return ""       # it did not even begin: etcd is away
        self.serves = False
        return f"{self.contact_point} ended by itself:\n{self.member.log_tail(20)}"

    def end(self) -> None:
        self.kill9()
        self.to_etcd.stop()
        self.to_here.stop()


class Fleet(Process):
    """What a round does to one process happens to one of these."""

    def __init__(self, home: Path, stage: Stage, flags: tuple[str, ...], proxies: int, rng: random.Random) -> None:
        # No Process.__init__: it has none of its own.
        home.mkdir(parents=True, exist_ok=True)
        self._rng = random.Random(rng.random())
        self.clock = None
        self.problems = []
        self.patience = 60.0     # seconds that an order waits for a leader
        self.etcd = Etcd(home, str(ip_address(stage.address) + 1))
        self.all = [FleetProcess(number, home, stage, flags, self.etcd.address) for number in range(proxies)]
        self._leader = self.all[0]
        self._chosen = threading.local()    # each fault has a thread of its own, and begins and ends there
        self._expected: set[FleetProcess] = set()    # to run
        self._starting = threading.Lock()
        self._over = threading.Event()
        self._guard = threading.Thread(target=self._keep_up, daemon=True, name="guard")

    @property
    def contact_points(self) -> list[str]:
        return [one.contact_point for one in self.all]

    @property
    def contact_point(self) -> str:
        return self._rng.choice(self.all).contact_point

    @property
    def logs(self) -> list[Path]:
        return [one.log for one in self.all]

    @property
    def largest(self) -> int:
        return max(one.largest for one in self.all)

    @property
    def _victim(self) -> FleetProcess:
        return self._chosen.one

    def leader(self) -> FleetProcess:
        likeliest_first = sorted(self.all, key=lambda one: one is not self._leader)
        member = leader_of([one.member for one in likeliest_first], self.patience)
        self._leader = next(one for one in self.all if one.member is member)
        return self._leader

    def term(self) -> int:
        return int(self.must("GET", "/v1/fleet")["term"])

    def release(self, one: FleetProcess) -> None:
        """The supervisor leaves this proxy alone until start()."""
        self._expected.discard(one)

    def choose(self) -> str:
        """The leader as often as not."""
        leading = [one for one in self.all if one.running() and one.member.leads()]
        self._chosen.one = leading[0] if leading and self._rng.random() < 0.5 else self._rng.choice(self.all)
        return f"proxy{self.all.index(self._victim)}{', the leader' if self._victim in leading else ''}"

    def break_ways(self, to: str, mode: str, all_of_them: bool) -> None:
        """`to`: to_etcd or to_here. Of the chosen one, or of each."""
        for one in self.all if all_of_them else [self._victim]:
            getattr(one, to).set(mode)

    def mend_ways(self, to: str) -> None:
        for one in self.all:
            getattr(one, to).set("open")

    # --- as a Process ---

    def start(self) -> None:
        begun = self._guard.is_alive()
        if not begun:
            self.etcd.start()
        for one in self.all:
            self._start(one, must=not begun)
        if not begun:
            self._guard.start()

    def stop(self) -> None:
        """Each hands over to the next. The last one would look for a successor for seconds: end() has it."""
        self._over.set()
        self._guard.join()
        for one in sorted(self.all, key=lambda one: not one.member.leads())[:-1]:
            one.stop()

    def kill9(self) -> None:
        self.release(self._victim)
        self._victim.kill9()

    def tear(self, rng: random.Random) -> int:
        return self._victim.tear(rng)

    def freeze(self) -> None:
        self._victim.freeze()

    def thaw(self) -> None:
        self._victim.thaw()

    def running(self) -> bool:
        return all(one.running() for one in self.all)

    def excuses(self, began: int, ended: int, address: str = "") -> bool:
        return next(one for one in self.all if one.contact_point == address).excuses(began, ended)

    def ask(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        return self.leader().ask(method, path, body)

    def end(self) -> None:
        self._over.set()
        if self._guard.is_alive():
            self._guard.join()
        for one in self.all:
            one.end()
        self.etcd.kill()

    def heal(self) -> None:
        """Until all of them run and one leads."""
        self.patience = 60.0
        eventually(lambda: self.running() or self.start(), "all proxies run", 90)
        self.leader()

    # --- what a supervisor does ---

    def _keep_up(self) -> None:
        while not self._over.wait(0.1):
            for one in list(self._expected):
                if one.running() or one not in self._expected:
                    continue
                if why := one.found_dead():
                    self.problems.append(why)
                self._start(one, must=False)

    def _start(self, one: FleetProcess, must: bool) -> None:
        with self._starting:
            self._expected.add(one)
            if one.running():
                return
            try:
                one.start()
            except AssertionError:
                if must:
                    raise       # else etcd may be away, and the guard tries again
