"""Three proxies on one etcd. Each has its own relays to the clusters."""

from __future__ import annotations

import contextlib
import functools
import subprocess
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import support
from ledger import Ledger
from members import Etcd, Member, leader_of
from outage import OTHER, Site
from recovery import CHANGE_OF_PRIMARY, missing_journals, wait_recovered
from support import CassandraCluster, eventually

ETCD_QUOTA = 8 << 20
QUIET = 8  # Seconds without a write after which a change of leader does not affect a migration.


class Fleet:
    """A proxy that joins or leaves delays new migrations, so a test file begins all of its own first."""

    def __init__(self, etcd: Etcd, sites: list[Site]) -> None:
        self.etcd, self.sites = etcd, sites
        self.ledgers: dict[str, Ledger] = {}

    def start(self, order: Iterable[Site] | None = None) -> None:
        """Starts the proxies that do not run. None waits for another one to be ready."""
        with ThreadPoolExecutor() as pool:
            starts = []
            for site in order or self.sites:
                if not site.process.running():
                    starts.append(pool.submit(site.process.start, 60))
                    time.sleep(1 if order else 0)  # A head start makes the order certain.
            for start in starts:
                start.result()

    def begin(self, **phases: str) -> None:
        """Brings one migration for each name to its phase."""
        leader = self.leader()
        session = leader.connect()
        with session.cluster:
            self.ledgers |= {name: leader.tenant(session, name, phase) for name, phase in phases.items()}

    def heal(self) -> None:
        for side in OTHER:
            self._set_links(side, "open")
        self.start()
        for side in OTHER:
            self.leader().wait_for(side, "up")
        eventually(lambda: self.leader().metrics()["penumbra_fleet_members_lost"] == 0, "no proxy is lost")
        self.wait_recovered()

    def leader(self, within: float = 30) -> Site:
        process = leader_of([site.process for site in self.sites], within)
        return next(site for site in self.sites if site.process is process)

    def by_role(self) -> list[Site]:
        """The leader comes first."""
        leader = self.leader()
        return sorted(self.sites, key=lambda site: site is not leader)

    def ask(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        return self.leader().process.http(method, path, body)

    def cut(self, side: str) -> None:
        self._set_links(side, "cut")
        self.leader().wait_for(side, "down")

    def restore(self, side: str) -> None:
        self._set_links(side, "open")
        self.leader().wait_for(side, "up")

    def write(self, name: str, site: Site | None = None, rounds: int = 1) -> None:
        session = (site or self.leader()).connect()
        with session.cluster:
            self.ledgers[name].write(session, rounds)

    def assert_nothing_lost(self, name: str, site: Site | None = None) -> None:
        session = (site or self.leader()).connect()
        with session.cluster:
            losses = self.ledgers[name].losses(session)
        assert not losses, losses

    def wait_for_journals(self) -> None:
        eventually(lambda: not missing_journals(self.ask), "the leader has every journal")

    def wait_recovered(self) -> None:
        wait_recovered(self.ask)

    def change_primary(self, name: str) -> None:
        """Takes the first moment at which the gates allow it."""
        verb, body = CHANGE_OF_PRIMARY[self.leader().migration(name)["phase"]]
        path = f"/v1/migrations/{name}/{verb}"
        eventually(lambda: self.ask("POST", path, body)[0] == 200, f"the gates allow {path}", 60, interval=0.2)

    def _set_links(self, side: str, mode: str) -> None:
        for site in self.sites:
            site.relays[side].set(mode)


def refused_start(member: Member) -> str:
    """Returns the output of a start that must exit with status 1."""
    command = [str(support.binary()), "serve", *member.serve_flags()]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=90, check=False)
    assert done.returncode == 1, done.stdout
    return done.stdout


@pytest.fixture(scope="module", name="new_fleet")
def new_fleet_fixture(
    tmp_path_factory: pytest.TempPathFactory, source: CassandraCluster, target: CassandraCluster, tables: str
) -> Iterator[Fleet]:
    """The proxies are not started yet."""
    home: Path = tmp_path_factory.mktemp("fleet")
    proxies = ",".join(f"{support.NET}.{last}" for last in (9, 8, 7))
    flags = ("--proxies", proxies, "--shadow-timeout", "1s")
    with contextlib.ExitStack() as stack:
        etcd = Etcd(home, f"{support.NET}.6", "--quota-backend-bytes", str(ETCD_QUOTA))
        stack.callback(etcd.kill)
        member = functools.partial(Member, etcd=etcd.start().address)
        clusters = {"source": source, "target": target}
        sites = (Site(home, clusters, tables, "source", *flags, number=number, proxy=member) for number in range(3))
        yield Fleet(etcd, [stack.enter_context(contextlib.closing(site)) for site in sites])


@pytest.fixture(name="fleet")
def fleet_fixture(shared_fleet: Fleet) -> Iterator[Fleet]:
    """The test file's `shared_fleet`, recovered from the test before."""
    shared_fleet.heal()
    yield shared_fleet
    for site in shared_fleet.sites:
        print(f"--- {site.process.log}\n{site.process.log_tail()}")
