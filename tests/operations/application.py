"""An application on the stock driver. It reads and writes all the time, and knows what its rows must be."""

from __future__ import annotations

import uuid
from collections.abc import Callable, Iterable

import support
from cassandra import DriverException
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import NoHostAvailable, Session
from cassandra.connection import ConnectionException
from cassandra.policies import ConstantReconnectionPolicy
from cassandra.protocol import ErrorMessage
from load import Load

DRIVER_ERRORS = (DriverException, NoHostAvailable, ConnectionException, ErrorMessage)
IN_A_ROW = 10  # An application works if this many requests succeed without an error between them.


def connect(addresses: list[str], login: PlainTextAuthProvider) -> Session:
    return support.connect(
        f"{addresses[0]}:9042",
        hosts=addresses,
        auth_provider=login,
        reconnection_policy=ConstantReconnectionPolicy(1, None),
        schema_metadata_enabled=False,
        token_metadata_enabled=False,
    )


def outcome(request: Callable[[], Iterable | None]) -> list[tuple] | str:
    """The rows, or the name of the driver's error. If no host took the request, it is the name of the hosts' error."""
    try:
        return [tuple(row) for row in request() or ()]
    except DRIVER_ERRORS as error:
        # The driver lists only addresses if its control connection has logged in and its pools cannot.
        by_host = error.errors if isinstance(error, NoHostAvailable) else None
        causes = by_host.values() if isinstance(by_host, dict) and by_host else [error]
        return ", ".join(sorted({type(cause).__name__ for cause in causes}))


class _Traffic(Load):
    """Writes the rows of one new tenant. It counts failed requests, so `errors` has only wrong reads."""

    def __init__(self, session: Session, keyspace: str) -> None:
        self.tenant = uuid.uuid4()
        super().__init__(session, keyspace, [self.tenant], threads=1, rows=20, pause=0.1)
        self.expects_failures = True
        self.last_failure = (0, "")  # The number of the request, and its error.

    def failed(self, text: str, expected: bool) -> None:
        if expected:
            self.last_failure = (self.requests(), text)
        super().failed(text, expected)


class Application:
    def __init__(self, addresses: list[str], login: PlainTextAuthProvider, keyspace: str) -> None:
        self.addresses, self.keyspace = addresses, keyspace
        self.table = f"{keyspace}.items"
        self.session = connect(addresses, login)
        self._earlier: list[_Traffic] = []
        self._traffic = _Traffic(self.session, keyspace).__enter__()

    def close(self) -> None:
        self._traffic.stop()
        self.session.cluster.shutdown()

    def ask(self, statement: str) -> list[tuple] | str:
        """The outcome of a statement. `{table}` in it is this application's table."""
        return outcome(lambda: self.session.execute(statement.format(table=self.table)))

    def execute(self, *statements: str) -> None:
        for statement in statements:
            self.session.execute(statement.format(table=self.table))

    @property
    def requests(self) -> int:
        return sum(traffic.requests() for traffic in (*self._earlier, self._traffic))

    @property
    def failures(self) -> int:
        return sum(traffic.failures for traffic in (*self._earlier, self._traffic))

    @property
    def last_error(self) -> str:
        return self._traffic.last_failure[1]

    def works_from_now(self) -> Callable[[], bool]:
        """A condition that only later requests can meet."""
        traffic, now = self._traffic, self._traffic.requests()
        return lambda: traffic.requests() - max(now, traffic.last_failure[0]) >= IN_A_ROW

    def wrong_reads(self) -> list[str]:
        """Reads all rows that it has written. It goes on with new rows, so that no later write hides a loss."""
        self._go_on_with_new_rows()
        return [
            wrong
            for traffic in self._earlier
            for wrong in traffic.errors + traffic.wrong_on(self.session, traffic.tenant)
        ]

    def forget_rows(self) -> None:
        self._go_on_with_new_rows()
        self._earlier.clear()

    def _go_on_with_new_rows(self) -> None:
        self._earlier.append(self._traffic)
        self._traffic = _Traffic(self.session, self.keyspace).__enter__()
        self._earlier[-1].stop()
