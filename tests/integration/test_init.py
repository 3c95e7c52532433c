"""`penumbra init`, and the correction of a wrong tenant column. test_manual.py has the README's whole path."""

from __future__ import annotations

import pytest
from support import CommandFailed


def test_init_keeps_a_password_out_of_the_settings(penumbra, source, target, tmp_path) -> None:
    cli, file = penumbra(start=False).cli, tmp_path / "my settings.yaml"
    init = ("init", "--output", str(file), "--source", source.contact_point, "--target")
    with pytest.raises(CommandFailed, match="are the same cluster"):
        cli(*init, source.contact_point)
    assert not file.exists()
    printed = cli(*init, target.contact_point, "--source-user", "null", "--source-password", "p#1: x",
                  "--shadow-consistency", "LOCAL_QUORUM", "--journal.quota", "20Gi")
    assert f"penumbra serve --config '{file}'" in printed
    assert "have every permission that a move requires" in printed
    assert "p#1" not in printed + file.read_text()
    password = tmp_path / "source-password"
    assert password.read_text() == "p#1: x\n" and password.stat().st_mode & 0o077 == 0
    cli("config", "check", str(file))
    shown = cli("config", "show", str(file))
    assert "shadow-consistency: local_quorum" in shown and "journal.quota: 20GiB" in shown

    linked = tmp_path / "linked.yaml"
    file.rename(linked)
    linked.chmod(0o644)
    file.symlink_to(linked)
    cli(*init, target.contact_point, "--overwrite")
    assert file.is_symlink() and "20GiB" not in linked.read_text() and linked.stat().st_mode & 0o077 == 0


def test_a_wrong_tenant_column_is_corrected_until_a_migration_begins(penumbra, both, keyspace) -> None:
    for session in both:
        session.execute("CREATE TABLE orders (customer text, region text, PRIMARY KEY ((customer, region)))")
    process = penumbra("--tenant-column", "no_such_column")
    with pytest.raises(CommandFailed, match="no table in scope has the tenant column no_such_column.*--tenant-"):
        process.cli("migration", "create", "acme", "--tenant", "acme")
    with pytest.raises(CommandFailed, match="would move no table"):
        process.cli("migration", "create", "nothing", "--exclude-table", "*.*")

    def restart_with(column: str) -> None:
        process.flags = ("--tenant-column", column)
        process.restart()
    restart_with("region")
    process.cli("migration", "create", "acme", "--tenant", "acme", "--table", f"{keyspace}.*")
    restart_with("customer")
    both[0].execute("INSERT INTO orders (customer, region) VALUES ('acme', 'eu')")
    both[0].execute("INSERT INTO orders (customer, region) VALUES ('globex', 'acme')")
    process.cli("run", "acme", "--until", "shadow_sync")
    assert both[1].execute("SELECT customer, region FROM orders").all() == [("acme", "eu")]
    assert {entry["migration"] for entry in process.cli("audit", "-o", "json")["audit"]} >= {"acme"}
    with pytest.raises(AssertionError, match="have begun with the tenant column 'customer'"):
        restart_with("region")
