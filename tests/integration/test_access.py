"""What the holder of a token can see and do, and for how long."""

from __future__ import annotations

import os
import signal
import urllib.request

import pytest
from support import CommandFailed, eventually
from tenants import FLAGS, create, create_tables, failure, move


def test_tokens_masks_and_the_audit_log(penumbra, both, keyspace, tmp_path, monkeypatch) -> None:
    def allow(**roles: str) -> None:
        lines = [f"{name}: {{role: {role}, token: {name}-{'x' * 16}}}" for name, role in roles.items()]
        tokens.write_text("\n".join(lines))

    def become(name: str) -> None:
        monkeypatch.setenv("PENUMBRA_TOKEN", f"{name}-{'x' * 16}")

    def reload(logged: str) -> None:
        os.kill(process.pid, signal.SIGHUP)
        eventually(lambda: logged in process.log.read_text(), logged)

    tokens = tmp_path / "tokens.yaml"
    allow(alice="operator", carol="operator", grafana="viewer")
    create_tables(both, "CREATE TABLE t (tenant text, id text, v text, PRIMARY KEY (tenant, id))")
    process = penumbra(*FLAGS, "--admin-tokens", str(tokens))
    become("carol")
    move(process, keyspace, "acme", "shadow_sync")
    assert ["carol", "acme", "switch"] in [line.split()[3:6] for line in process.cli("audit", "acme").splitlines()]
    both[1].execute("INSERT INTO t (tenant, id, v) VALUES ('acme', 'private-key', 'private-value')")
    assert "private" in str(failure(process, "verify", "acme"))
    become("grafana")
    seen = failure(process, "job", "watch", "acme")
    assert seen["result"]["differences"] == 1 and "private" not in str(seen)
    become("carol")
    process.cli("verify", "acme", "--discard-newer")
    assert "private-value" in process.cli("undo", "list", "acme")
    become("grafana")
    assert {entry["value"] for entry in process.cli("undo", "list", "acme", "-o", "json")["entries"]} == {"***"}
    assert "private" not in process.cli("undo", "export", "acme")

    # The target refuses a value that is too long for its index, and the copy's error names the row.
    become("carol")
    both[1].execute("CREATE INDEX ON t (v)", timeout=60)
    both[0].execute("INSERT INTO t (tenant, id, v) VALUES ('other', 'private-key', %s)", ("x" * 70000,))
    create(process, keyspace, "other")
    with pytest.raises(CommandFailed):
        process.cli("run", "other")
    assert "private-key" in process.cli("migration", "show", "other")
    become("grafana")
    for command in (("status",), ("migration", "show", "other"), ("rollout", "list"), ("audit", "other")):
        assert "private" not in str(process.cli(*command, "-o", "json")), command
    headers = {"Authorization": f"Bearer {os.environ['PENUMBRA_TOKEN']}"}
    with urllib.request.urlopen(urllib.request.Request(f"http://{process.admin}/v1/events", headers=headers)) as events:
        event = next(line for line in events if line.startswith(b"data:"))
    assert b"copy failed: ***" in event and b"private" not in event

    become("carol")
    tokens.write_text("")
    reload("the former tokens stay valid")
    process.cli("status")
    allow(alice="operator")
    reload("admin-tokens read again")
    with pytest.raises(CommandFailed, match="Bearer TOKEN"):
        process.cli("cancel", "acme")
    become("alice")
    process.cli("cancel", "acme")
