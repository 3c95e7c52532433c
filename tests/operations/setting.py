"""What each test begins with: keyspaces and roles on the clusters, the proxy, a migration and two applications."""

from __future__ import annotations

import contextlib
import uuid
from collections.abc import Callable
from pathlib import Path

import support
from application import Application, connect
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Session
from load import TABLE
from migration import Migration
from ring import SUPERUSER, Ring, replication
from support import Penumbra
from twins import Twins

SIDES = ("source", "target")
# A busy machine must not close the gate of the clocks.
FLAGS = ("--allowed-skew", "10s", "--late-writes", "5s")


class Setting:
    """The proxied application's keyspace moves. The direct application's keyspace is only on the cluster `twin_on`."""

    def __init__(
        self,
        rings: dict[str, Ring],
        start_proxy: Callable[..., Penumbra],
        home: Path,
        cleanup: contextlib.ExitStack,
        *flags: str,
        twin_on: str = "source",
        phase: str | None = "shadow_sync",
    ) -> None:
        """Without a phase there is no migration."""
        self.source, self.target = rings["source"], rings["target"]
        self._rings, self._twin_on, self._cleanup = rings, twin_on, cleanup
        self._suffix = uuid.uuid4().hex[:8]
        self._moving, self._staying = f"moving_{self._suffix}", f"staying_{self._suffix}"
        for side in SIDES:
            self._create_keyspace(rings[side], self._moving)
        self._create_keyspace(rings[twin_on], self._staying)

        self.own_login = self._create_role("penumbra", SIDES, "SUPERUSER = true")
        self.password_files = {side: home / f"{side}.password" for side in SIDES}
        for side, file in self.password_files.items():
            file.touch(0o600)
            file.write_text(self.own_login.password)
            flags += (f"--{side}-user", self.own_login.username, f"--{side}-password-file", str(file))
        self.process = start_proxy(*FLAGS, *flags)

        self.login = self.create_user("shop")
        self.twins = self.start_twins(self.login)
        self.twins.go_on()
        if phase:
            self.migrate(phase)

    def migrate(self, phase: str, *flags: str) -> None:
        """Creates the migration with these flags, and takes it to the phase."""
        self.process.cli("migration", "create", "shop", "--table", f"{self._moving}.*", *flags)
        self.process.cli("run", "shop", "--until", phase, "--wait")
        self.process.cli("verify", "shop")
        self.migration = Migration(self.process, "shop")
        self.migration.wait_in_step()

    def create_user(
        self, name: str, rights: tuple[str, ...] = ("SELECT", "MODIFY"), sides: tuple[str, ...] = SIDES
    ) -> PlainTextAuthProvider:
        """Creates a role directly on these clusters, with rights on the keyspaces of both applications."""
        login = self._create_role(name, sides, "SUPERUSER = false")
        for side in sides:
            for keyspace in [self._moving] + [self._staying] * (side == self._twin_on):
                self._rings[side].execute(
                    *(f"GRANT {right} ON KEYSPACE {keyspace} TO {login.username}" for right in rights)
                )
        return login

    def start_twins(self, login: PlainTextAuthProvider) -> Twins:
        def start(addresses: list[str], keyspace: str) -> Application:
            return self._cleanup.enter_context(contextlib.closing(Application(addresses, login, keyspace)))

        return Twins(
            start([support.PENUMBRA_ADDRESS], self._moving), start(self._rings[self._twin_on].addresses, self._staying)
        )

    def connect_beside(self, application: Application, login: PlainTextAuthProvider) -> Session:
        """Another user's session, which takes the same way as the application."""
        session = connect(application.addresses, login)
        self._cleanup.callback(session.cluster.shutdown)
        return session

    def deploy(self, statement: str) -> None:
        """The superuser runs a statement for each application, by that application's way."""
        for application in self.twins:
            text = statement.replace("{keyspace}", application.keyspace)
            self.connect_beside(application, SUPERUSER).execute(text, timeout=90)

    def switch(self, unless_refused_for: str | None = None) -> None:
        """The shadow becomes the primary, and the applications are compared."""
        with self.twins.event("the switch"):
            self.migration.change_primary(unless_refused_for)
            self.twins.go_on()

    def fail_over(self, unless_warned_of: str | None = None) -> None:
        """The target takes over, and the applications are compared."""
        with self.twins.event("the failover"):
            self.migration.fail_over(unless_warned_of)
            self.twins.go_on()

    def _create_keyspace(self, ring: Ring, name: str) -> None:
        self._cleanup.callback(ring.execute, f"DROP KEYSPACE IF EXISTS {name}")
        # A coordinator soon replaces a stalled replica. With three replicas and a quorum, ALWAYS never does.
        table = TABLE.replace("{ks}", name) + " WITH speculative_retry = '20ms'"
        ring.execute(f"CREATE KEYSPACE {name} WITH {replication()}", table)

    def _create_role(self, name: str, sides: tuple[str, ...], option: str) -> PlainTextAuthProvider:
        login = PlainTextAuthProvider(f"{name}_{self._suffix}", "first")
        password = f"PASSWORD = '{login.password}'"
        for ring in (self._rings[side] for side in sides):
            self._cleanup.callback(ring.execute, f"DROP ROLE IF EXISTS {login.username}")
            ring.execute(f"CREATE ROLE {login.username} WITH LOGIN = true AND {password} AND {option}")
            # The second cluster gets the same hash, as from `roles copy`.
            ((salted,),) = ring.read(f"SELECT salted_hash FROM system_auth.roles WHERE role = '{login.username}'")
            password = f"HASHED PASSWORD = '{salted}'"
        return login
