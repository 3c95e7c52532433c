"""Several proxies on etcd, with a TCP proxy on each way between them: they take the place of one process in a round."""

from __future__ import annotations

import itertools
import json
import random
import threading
from datetime import datetime
from pathlib import Path
from typing import Any

from members import Etcd, Member, leader_of
from support import Penumbra, eventually

from .client import now_micros
from .stage import Process, Stage
from .tcp import TcpProxy

# A leader that another one took over from ends, and is started again.
GAVE_UP = "the state belongs to another process now"
LONGEST_END = 5_000_000     # microseconds from its first closed connection until it is gone
BEGAN_TO_LEAD = "this proxy leads the fleet"


class FleetProcess(Process):
    """One of them."""

    def __init__(self, number: int, home: Path, stage: Stage, flags: tuple[str, ...], etcd: str) -> None:
        prefix = stage.address.rpartition(".")[0]
        self._address = f"{prefix}.{11 + number}"
        self.to_etcd = TcpProxy(f"{prefix}.{31 + number}:2379", etcd).start()
        self.to_here = TcpProxy(f"{prefix}.{21 + number}:9042", f"{self._address}:9042").start()
        self._read = 0       # of the log: what the process before the present one wrote
        self.serves = False
        super().__init__(home / f"proxy{number}", stage, flags)

    def _made(self, home: Path, stage: Stage, flags: tuple[str, ...]) -> Penumbra:
        self.member = Member(home, stage.sides["source"].proxy.listen, stage.sides["target"].proxy.listen, flags,
                             address=self._address, etcd=self.to_etcd.listen, others_find_it_at=self.to_here.listen)
        return self.member

    def start(self) -> None:
        self._read = self.log.stat().st_size if self.log.exists() else 0
        super().start()
        self.serves = True

    def kill9(self) -> None:
        self.serves = False
        super().kill9()

    def found_dead(self) -> str:
        """Why it ended by itself, if that is no part of the design."""
        if not self.serves:
            return ""       # it did not even begin: etcd is away
        self.serves = False
        with self._lock:
            self._gone.append([now_micros() - LONGEST_END, None])
        return "" if self.gave_up() else f"{self.contact_point} ended by itself:\n{self.member.log_tail(20)}"

    def gave_up(self) -> bool:
        with open(self.log, "rb") as log:
            log.seek(self._read)
            return GAVE_UP.encode() in log.read()

    def excuses(self, began: int, ended: int, address: str = "") -> bool:
        """It hangs up before it ends, and says why before that."""
        return super().excuses(began, ended) or self.gave_up()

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
        self.etcd = Etcd(home, f"{stage.address.rpartition('.')[0]}.10").start()
        self.all = [FleetProcess(number, home, stage, flags, self.etcd.address) for number in range(proxies)]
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
        self._expected.discard(self._victim)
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
        return leader_of([one.member for one in self.all], self.patience).http(method, path, body)

    def last_takeover(self) -> int | None:
        leads = sorted((datetime.fromisoformat(json.loads(line)["time"]), log) for log in self.logs
                       for line in log.read_text(errors="replace").splitlines() if BEGAN_TO_LEAD in line)
        changes = [at for (_, before), (at, after) in itertools.pairwise(leads) if before != after]
        return int(changes[-1].timestamp() * 1_000_000) if changes else None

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
        leader_of([one.member for one in self.all], self.patience)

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
