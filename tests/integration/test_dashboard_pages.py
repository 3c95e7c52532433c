"""The dashboard's pages before a real Penumbra and real clusters, in jsdom instead of a browser: each button, and what
axe says of the page. Layout and colours are test_dashboard.py's."""

from __future__ import annotations

import os
import subprocess
import uuid
from collections.abc import Callable
from pathlib import Path

import pytest
import support
from cassandra.cluster import Session
from support import Penumbra, eventually

WEB = support.ROOT / "web"
ACME = "5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10"


def run_pages(process: Penumbra, name: str, **environment: str) -> None:
    done = subprocess.run([WEB / "tests" / "run", WEB / "tests" / "pages" / f"{name}.test.js"], capture_output=True,
                          text=True, check=False, timeout=500,
                          env={**os.environ, "PENUMBRA_ADMIN": process.admin, **environment})
    assert done.returncode == 0, done.stdout[-10000:] + done.stderr[-4000:]


@pytest.fixture
def orders(both: tuple[Session, Session], keyspace: str) -> Callable[[Penumbra], None]:
    """Makes migration acme, with rows on the source."""
    for session in both:
        session.execute("CREATE TABLE orders (system_domain_id uuid, id int, v text, "
                        "PRIMARY KEY (system_domain_id, id))", timeout=60)
    for i in range(200):
        both[0].execute(f"INSERT INTO orders (system_domain_id, id, v) VALUES ({ACME}, {i}, 'x')")
    return lambda process: process.cli("migration", "create", "acme", "--tenant", ACME, "--table", f"{keyspace}.*")


def test_every_button_of_a_move(penumbra: Callable[..., Penumbra], orders: Callable[[Penumbra], None],
                                both: tuple[Session, Session], keyspace: str) -> None:
    for session in both:  # its tenants may be any text
        session.execute("CREATE TABLE notes (system_domain_id text PRIMARY KEY, v text)", timeout=60)
    process = penumbra()
    orders(process)
    run_pages(process, "move", PENUMBRA_TABLES=f"{keyspace}.notes")
    assert [one["name"] for one in process.http("GET", "/v1/migrations")[1]["migrations"]] == ["acme"]


def test_jobs_findings_and_rejected_writes(penumbra: Callable[..., Penumbra], both: tuple[Session, Session],
                                           orders: Callable[[Penumbra], None], keyspace: str,
                                           connect: Callable[..., Session]) -> None:
    # So slow that a job ends only after the page has given it another pace.
    process = penumbra("--copy.rows-per-second", "1", "--shadow-reads", "100%", "--schema-timeout", "1s")
    for session in both:
        session.execute("CREATE TABLE lost (system_domain_id uuid PRIMARY KEY, v text)", timeout=60)
    orders(process)
    process.cli("switch", "acme", "--to", "shadow_async")
    run_pages(process, "jobs")

    client = connect(process)
    read = client.prepare(f"SELECT v FROM {keyspace}.orders WHERE system_domain_id = ? AND id = ?")
    for i in range(20):
        client.execute(read, (uuid.UUID(ACME), i))
    eventually(lambda: (process.http("GET", "/v1/migrations/acme")[1]["reads"] or {}).get("compared"),
               "reads are compared")
    # The write bypasses the proxy on the primary: a repair keeps a value that is newer on the shadow.
    both[0].execute(f"UPDATE orders SET v = 'changed behind our back' WHERE system_domain_id = {ACME} AND id = 7")
    run_pages(process, "findings")

    both[1].execute("DROP TABLE lost", timeout=60)
    client.execute(f"INSERT INTO {keyspace}.lost (system_domain_id, v) VALUES ({ACME}, 'x')")
    eventually(lambda: process.http("GET", "/v1/migrations/acme")[1]["set_aside"], "the target rejects it", within=120)
    run_pages(process, "rejected")


def test_tokens(penumbra: Callable[..., Penumbra], orders: Callable[[Penumbra], None], tmp_path: Path,
                monkeypatch: pytest.MonkeyPatch) -> None:
    operator, viewer = "an operator's token", "a viewer's own token"
    tokens = tmp_path / "tokens.yaml"
    tokens.write_text(f"alice: {{role: operator, token: {operator}}}\nbob: {{role: viewer, token: {viewer}}}\n")
    process = penumbra("--admin-tokens", str(tokens))
    monkeypatch.setenv("PENUMBRA_TOKEN", operator)
    orders(process)
    run_pages(process, "access", PENUMBRA_OPERATOR=operator, PENUMBRA_VIEWER=viewer)
