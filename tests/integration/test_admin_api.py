"""The admin API is what its OpenAPI document says: requests made from that document, right ones and wrong ones, against
a penumbra between real clusters."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import support
from cassandra.cluster import Session
from support import Penumbra

CONFIG = support.ROOT / "tests" / "schemathesis.toml"


def test_it_answers_as_its_document_says(penumbra: Callable[..., Penumbra], both: tuple[Session, Session],
                                         keyspace: str, tmp_path: Path) -> None:
    for session in both:
        session.execute(f"CREATE TABLE {keyspace}.items (system_domain_id text PRIMARY KEY, a int)", timeout=60)
    process = penumbra()
    process.cli("migration", "create", "acme", "--tenant", "x", "--table", f"{keyspace}.*")
    process.cli("run", "acme", "--until", "shadow_sync")
    schemathesis = Path(sys.executable).with_name("schemathesis")
    # The cluster routes come last: a retired cluster makes other routes answer 503.
    for selection in ("--exclude-path-regex", "--include-path-regex"):
        done = subprocess.run(
            [schemathesis, "--config-file", CONFIG, "run", f"http://{process.admin}/v1/openapi.json", "--url",
             f"http://{process.admin}", "--seed", "1", "--max-examples", "15", "--phases", "examples,coverage,fuzzing",
             "--rate-limit", "400/s", "--continue-on-failure", "--request-timeout", "60", selection, "^/v1/clusters/"],
            cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout[-20000:] + done.stderr
    assert process.running()
    # Not acme: some of those requests cancel and delete it.
    assert process.http("GET", "/v1/status")[0] == 200


def test_health_and_the_failover_routes(penumbra: Callable[..., Penumbra], both: tuple[Session, Session],
                                        keyspace: str) -> None:
    for session in both:
        session.execute(f"CREATE TABLE {keyspace}.items (system_domain_id text PRIMARY KEY, a int)", timeout=60)
    process = penumbra()
    for name, phase in (("acme", "shadow_sync"), ("fresh", "shadow_async")):
        process.cli("migration", "create", name, "--tenant", name, "--table", f"{keyspace}.*")
        process.cli("run", name, "--until", phase)

    def phases() -> dict[str, str]:
        return {one["name"]: one["phase"] for one in process.status()["migrations"]}

    status = process.status()
    assert status["rest_served"] and status["clusters"]["source"]["state"] == "up"
    assert {one["name"]: (one["health"]["sync"], one["health"]["rpo_seconds"]) for one in status["migrations"]} == {
        "acme": ("in_step", 0), "fresh": ("not_copied", None)}

    assert process.http("POST", "/v1/failover", {"to": "target"})[0] == 400
    assert process.http("POST", "/v1/failover", {"to": "target", "migrations": ["acme", "none-*"]})[0] == 404
    assert process.http("POST", "/v1/clusters/source/retire", {})[0] == 409
    assert sorted(process.cli("cluster", "retire", "target", "--dry-run", "-o", "json")["migrations"]) == [
        "acme", "fresh"]
    plan = process.http("POST", "/v1/failover", {"to": "target", "all": True, "dry_run": True})[1]
    assert {one["name"]: one["verdict"] for one in plan["migrations"]} == {"acme": "safe", "fresh": "not_copied"}
    assert phases() == {"acme": "shadow_sync", "fresh": "shadow_async"}

    assert "1 of 1 migration failed over" in process.cli("failover", "ac*", "--to", "target")
    assert phases() == {"acme": "target_primary", "fresh": "shadow_async"}
    assert process.cli("at-risk", "list", "acme", "-o", "json") == {"at_risk": [], "failovers": []}
    assert process.cli("at-risk", "drop", "--all", "-o", "json") == {"done": 0, "failovers": []}
