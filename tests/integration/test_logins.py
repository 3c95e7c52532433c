"""Users and permissions: an application logs in to the primary, through Penumbra, and is there what it would be without:
the same answers to a wrong password and to what it may not do, before a switch and after it."""

from __future__ import annotations

import contextlib
import re
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest
from cassandra import InvalidRequest, Unauthorized
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import NoHostAvailable
from cassandra.protocol import BadCredentials

import support
import tenants
from outage import Site, either_cluster, ledger_keyspace
from support import CassandraCluster

SUPERUSER = PlainTextAuthProvider("cassandra", "cassandra")
KEYSPACE = "logins"
FLAGS = ("--source-user", "cassandra", "--source-password", "cassandra",
         "--target-user", "cassandra", "--target-password", "cassandra")


def as_user(name: str, password: str) -> PlainTextAuthProvider:
    return PlainTextAuthProvider(name, password)


@pytest.fixture(scope="module")
def guarded() -> Iterator[tuple[CassandraCluster, CassandraCluster]]:
    """Two clusters that check passwords and permissions; reader may read, writer may write too; on the target writer is
    called scribe."""
    clusters = []
    try:
        for name, version, address in ((f"{support.PREFIX}-auth-source", "4.1", f"{support.NET}.21"),
                                       (f"{support.PREFIX}-auth-target", "5.0", f"{support.NET}.22")):
            clusters.append(CassandraCluster.up(name, "--version", version, "--address", address, "--auth"))
        password = "PASSWORD = 'r'"
        for cluster, writer in zip(clusters, ("writer", "scribe"), strict=True):
            session = support.connect(cluster.contact_point, auth_provider=SUPERUSER)
            for statement in (
                f"CREATE KEYSPACE {KEYSPACE} WITH replication = {{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}}",
                f"CREATE TABLE {KEYSPACE}.t (k int PRIMARY KEY, v text)",
                f"CREATE ROLE reader WITH {password} AND LOGIN = true",
                f"CREATE ROLE {writer} WITH PASSWORD = 'w' AND LOGIN = true",
                f"GRANT SELECT ON KEYSPACE {KEYSPACE} TO reader",
                f"GRANT SELECT ON KEYSPACE {KEYSPACE} TO {writer}",
                f"GRANT MODIFY ON KEYSPACE {KEYSPACE} TO {writer}",
            ):
                session.execute(statement, timeout=60)
            password = support.hashed_password(session, "reader")
            session.cluster.shutdown()
        yield clusters[0], clusters[1]
    finally:
        for cluster in clusters:
            cluster.down()


@pytest.fixture
def logins(tmp_path: Path) -> Path:
    file = tmp_path / "logins.yaml"
    file.write_text("target:\n  writer: {username: scribe, password: w}\n")
    return file


def refusal(contact_point: str, name: str, password: str) -> str:
    with pytest.raises(NoHostAvailable) as refused:
        support.connect(contact_point, auth_provider=as_user(name, password))
    (error,) = refused.value.errors.values()
    return str(error).replace(contact_point, "HERE").replace(contact_point.split(":")[0], "HERE")


def unauthorized(contact_point: str, statement: str) -> str:
    session = support.connect(contact_point, auth_provider=as_user("reader", "r"))
    try:
        with pytest.raises(Unauthorized) as refused:
            session.execute(statement)
        return str(refused.value)
    finally:
        session.cluster.shutdown()


MAY_NOT = [
    f"INSERT INTO {KEYSPACE}.t (k, v) VALUES (1, 'no')",
    f"TRUNCATE {KEYSPACE}.t",
    f"ALTER TABLE {KEYSPACE}.t ADD more int",
    f"DROP TABLE {KEYSPACE}.t",
    "CREATE ROLE another",
]


@pytest.mark.parametrize("phase", ["shadow_sync", "target_primary"])
@pytest.mark.parametrize("kind", ["cassandra", "scylla"])
def test_a_user_is_what_it_is_on_the_primary(penumbra, guarded, logins, kind, phase) -> None:
    source, target = guarded
    if kind == "cassandra":
        _is_itself(penumbra, source, target, logins, phase)
        return
    with support.scylla_shim(target, support.SPARE_SHIM_ADDRESS) as shown:
        _is_itself(penumbra, source, shown, logins, phase)


def _is_itself(penumbra, source: CassandraCluster, target: CassandraCluster, logins: Path, phase: str) -> None:
    primary = source if phase == "shadow_sync" else target
    writer = "writer" if primary is source else "scribe"
    process = penumbra("--phase", phase, "--login-map", str(logins), *FLAGS, source=source, target=target)
    assert refusal(process.contact_point, "reader", "wrong") == refusal(primary.contact_point, "reader", "wrong")
    assert refusal(process.contact_point, "nobody", "x") == refusal(primary.contact_point, "nobody", "x")
    for statement in MAY_NOT:
        assert unauthorized(process.contact_point, statement) == unauthorized(primary.contact_point, statement)

    session = support.connect(process.contact_point, auth_provider=as_user(writer, "w"))
    insert = session.prepare(f"INSERT INTO {KEYSPACE}.t (k, v) VALUES (?, ?)")
    session.execute(insert, (7, phase))
    # What a user may not do it does not get done on connections that another's statements use.
    reader = support.connect(process.contact_point, auth_provider=as_user("reader", "r"))
    with pytest.raises(Unauthorized):
        reader.execute(insert, (7, "no"))
    assert reader.execute(f"SELECT v FROM {KEYSPACE}.t WHERE k = 7").one().v == phase
    for cluster in (source, target):      # The shadow has it too, written by the configured user.
        direct = support.connect(cluster.contact_point, auth_provider=SUPERUSER)
        assert direct.execute(f"SELECT v FROM {KEYSPACE}.t WHERE k = 7").one().v == phase
        direct.cluster.shutdown()
    for one in (session, reader):
        one.cluster.shutdown()


def test_writes_reach_the_shadow_as_the_client(penumbra, guarded, logins) -> None:
    source, target = guarded
    process = penumbra("--phase", "shadow_sync", "--shadow-login", "client", "--login-map", str(logins), *FLAGS,
                       source=source, target=target)
    session = support.connect(process.contact_point, auth_provider=as_user("writer", "w"))
    session.execute(f"INSERT INTO {KEYSPACE}.t (k, v) VALUES (8, 'scribe wrote it')")
    session.cluster.shutdown()
    direct = support.connect(target.contact_point, auth_provider=SUPERUSER)
    assert direct.execute(f"SELECT v FROM {KEYSPACE}.t WHERE k = 8").one().v == "scribe wrote it"
    direct.cluster.shutdown()


def test_a_wrong_password_of_ours_is_said(penumbra, guarded) -> None:
    source, target = guarded
    process = penumbra("--source-user", "cassandra", "--source-password", "wrong", "--start-timeout", "10s",
                       source=source, target=target, start=False)
    with pytest.raises(AssertionError) as ended:
        process.start()
    assert "Provided username cassandra and/or password are incorrect" in str(ended.value)


@pytest.mark.slow
def test_check_names_the_grants_that_are_missing(penumbra, guarded, tmp_path) -> None:
    """What it prints is pasted into cqlsh, and solves it."""
    source, target = guarded
    sessions = {"source": support.connect(source.contact_point, auth_provider=SUPERUSER),
                "target": support.connect(target.contact_point, auth_provider=SUPERUSER)}
    for session in sessions.values():
        session.execute("CREATE ROLE mover WITH PASSWORD = 'm' AND LOGIN = true")
        session.execute(f"GRANT SELECT ON KEYSPACE {KEYSPACE} TO mover")
    before = [session.execute(f"SELECT k, v, writetime(v) FROM {KEYSPACE}.t").all() for session in sessions.values()]
    process = penumbra("--source-user", "mover", "--source-password", "m", "--target-user", "mover",
                       "--target-password", "m", source=source, target=target)
    with pytest.raises(support.CommandFailed) as refused:
        process.cli("check", "-o", "json")
    assert refused.value.code == 1
    found = {one["check"]: one for one in refused.value.json["checks"]}
    printed = process.cli("init", "--output", str(tmp_path / "penumbra.yaml"), *process.serve_flags())
    scripts = dict(zip(sessions, printed.split("-- ON THE ")[1:], strict=True))
    for side, session in sessions.items():
        asked = re.findall(r"GRANT [^;]+;", found[f"{side}_rights"]["detail"] + found[f"{side}_roles"]["detail"])
        asked = [one for one in asked if side == "target" or "ALL PERMISSIONS" not in one]  # only for `roles copy`
        assert set(asked) <= set(scripts[side].splitlines()) and "penumbra.penumbra_record" in scripts[side]
        assert found[f"{side}_version"]["verdict"] == "good", found
        assert found[f"{side}_rights"]["verdict"] == "problem", found
        grants = re.findall(r"GRANT [^;]+;", found[f"{side}_rights"]["detail"])
        cidr_rules = ["GRANT SELECT ON TABLE system_auth.cidr_permissions TO mover;"] if side == "target" else []
        assert grants == [f"GRANT {right} ON KEYSPACE {KEYSPACE} TO mover;"
                          for right in ("MODIFY", "ALTER", "DROP", "CREATE")] + [
            "GRANT SELECT ON TABLE system_views.clients TO mover;", *cidr_rules,
            "GRANT CREATE ON ALL KEYSPACES TO mover;", "GRANT SELECT ON TABLE system_views.settings TO mover;",
            "GRANT SELECT ON TABLE system_views.max_partition_size TO mover;",
            "GRANT SELECT ON TABLE system_views.gossip_info TO mover;"]
        for grant in grants:
            session.execute(grant)
    found = {one["check"]: one for one in process.cli("check", "-o", "json")["checks"]}
    assert [found[f"{side}_rights"]["verdict"] for side in sessions] == ["good", "good"], found
    after = [session.execute(f"SELECT k, v, writetime(v) FROM {KEYSPACE}.t").all() for session in sessions.values()]
    assert after == before
    for session in sessions.values():
        session.execute("DROP ROLE mover")
        session.cluster.shutdown()


@pytest.mark.slow
def test_roles_follow_their_tenants(penumbra, guarded, logins, connect) -> None:
    source, target = (connect(cluster, auth_provider=SUPERUSER) for cluster in guarded)
    tenants.create_tables(
        (source, target),
        "CREATE KEYSPACE moving WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 1}",
        "CREATE TABLE moving.t (tenant text PRIMARY KEY, v int)")
    for statement in ("CREATE ROLE readers", "GRANT SELECT ON KEYSPACE moving TO readers",
                      "CREATE ROLE \"App\" WITH PASSWORD = 'first-secret' AND LOGIN = true", 'GRANT readers TO "App"',
                      'GRANT MODIFY ON moving.t TO "App"'):
        source.execute(statement)
    process = penumbra(*FLAGS, *tenants.FLAGS, "--login-map", str(logins), source=guarded[0], target=guarded[1])
    app = connect(process, auth_provider=as_user("App", "first-secret"))
    read = "SELECT v FROM moving.t WHERE tenant = 'acme'"
    app.execute("INSERT INTO moving.t (tenant, v) VALUES ('acme', 1)")
    app.execute(read)
    checks = {one["check"]: one["detail"] for one in tenants.failure(process, "check")["checks"]}
    assert "App cannot log in on the target" in checks["users"]
    tenants.create(process, "moving", "acme")
    assert list(tenants.closed_gates(process, "run", "acme")) == ["users_ready"]

    missing = tenants.failure(process, "roles", "diff")
    assert process.cli("roles", "copy", "--dry-run", "-o", "json") == missing
    assert len(missing["steps"]) == 5, missing
    copied = process.cli("roles", "copy")
    assert process.cli("roles", "diff", "-o", "json")["steps"] == []
    target.execute('REVOKE MODIFY ON moving.t FROM "App"')
    app.cluster.shutdown()
    process.restart()  # forgets the verdict on this user and its password, but not what it has done
    assert 'GRANT MODIFY ON TABLE moving.t TO "App"' in tenants.closed_gates(process, "run", "acme")["users_ready"]
    assert not [file for file in process.state.glob("state.db*") if b"first-secret" in file.read_bytes()]
    app = connect(process, auth_provider=as_user("App", "first-secret"))
    app.execute("UPDATE moving.t SET v = 1 WHERE tenant = 'acme'")
    assert 'GRANT MODIFY ON TABLE moving.t TO "App"' in tenants.closed_gates(process, "run", "acme")["users_ready"]
    assert "has revoked MODIFY ON TABLE moving.t from App" in str(tenants.failure(process, "roles", "copy")["manual"])
    process.cli("roles", "copy", "--adopt", "App")
    process.cli("run", "acme")
    assert app.execute(read).one().v == 1

    admin = connect(process, auth_provider=SUPERUSER)
    admin.execute("ALTER ROLE \"App\" WITH PASSWORD = 'second-secret'")
    admin.execute('REVOKE readers FROM "App"')

    def is_revoked() -> bool:  # each server caches passwords and permissions, so one may still want the old password
        try:
            connect(process, auth_provider=as_user("App", "second-secret")).execute(read)
        except (Unauthorized, NoHostAvailable, BadCredentials) as error:
            return "no SELECT permission" in str(error)
        return False
    support.eventually(is_revoked, "the new password and the REVOKE hold on the target", interval=0.5)

    source.execute("CREATE TABLE moving.alone (k int PRIMARY KEY)", timeout=60)
    with pytest.raises(InvalidRequest, match="the target cluster may not"):
        admin.execute("GRANT SELECT ON moving.alone TO readers")
    told = process.log.read_text() + copied + str(missing)
    assert "$2a$" not in told and "-secret" not in told
    for session in (source, target):
        for statement in ("DROP KEYSPACE moving", 'DROP ROLE "App"', "DROP ROLE readers"):
            session.execute(statement, timeout=60)


@pytest.mark.parametrize("scylla", ["source", "target"])
def test_the_grants_that_check_names_are_enough_for_a_move(penumbra, guarded, connect, tmp_path, logins, scylla) -> None:
    user, tenant = f"exact_{scylla}", "77777777-7777-4777-8777-777777777777"
    clusters = dict(zip(("source", "target"), guarded, strict=True))
    flags = ("--profile", "2026", "--disable-feature", "WRITETIME_TTL_INDIVIDUAL_ELEMENT")
    with support.scylla_shim(clusters[scylla], support.SPARE_SHIM_ADDRESS, *flags) as clusters[scylla]:
        admins = {side: connect(cluster, auth_provider=SUPERUSER) for side, cluster in clusters.items()}
        for admin in admins.values():
            admin.execute(f"CREATE ROLE {user} WITH PASSWORD = 'e' AND LOGIN = true")
        for statement in (
            f"CREATE KEYSPACE {user} WITH replication = {{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}}",
            f"CREATE TABLE {user}.locks (system_domain_id uuid, k int, PRIMARY KEY (system_domain_id, k))",
            f"INSERT INTO {user}.locks (system_domain_id, k) VALUES ({tenant}, 1)",
        ):
            admins["source"].execute(statement, timeout=60)
        process = penumbra("--source-user", user, "--source-password", "e", "--target-user", user,
                           "--target-password", "e", "--login-map", str(logins), **clusters)
        with pytest.raises(support.CommandFailed) as refused:
            process.cli("check", "-o", "json")
        found = {one["check"]: one["detail"] for one in refused.value.json["checks"]}
        record = [one["detail"] for one in refused.value.json["checks"] if one["check"] == "record"]
        assert "system.truncated" in found[f"{scylla}_rights"]

        def grant_for_roles(part: int) -> None:
            for side, admin in admins.items():
                for grant in re.findall(r"GRANT [^;]+;", found[f"{side}_roles"].split("to this cluster")[part]):
                    admin.execute(grant)

        grant_for_roles(0)
        for side, admin in admins.items():
            (for_record,) = (detail for detail in record if f"the {side} cannot keep" in detail)
            for grant in re.findall(r"GRANT [^;]+;", found[f"{side}_rights"] + for_record):
                admin.execute(grant)
        own = connect(clusters["target"].inside, auth_provider=PlainTextAuthProvider(user, "e"))

        def may_create_keyspaces() -> bool:  # the server has cached the refusal
            with contextlib.suppress(Unauthorized):
                own.execute(f"CREATE KEYSPACE IF NOT EXISTS {KEYSPACE} WITH replication = "
                            "{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}")
                return True
            return False
        support.eventually(may_create_keyspaces, "the CREATE grant is in effect", interval=0.5)
        process.cli("schema", "copy")

        def rights_are_in_effect() -> bool:  # the servers cache permissions
            checks = {one["check"]: one for one in process.http("GET", "/v1/check")[1]["checks"]}
            return "record" not in checks and "unknown on the" not in checks["other_clients"]["detail"] and all(
                checks[f"{side}_rights"]["verdict"] == "good" for side in admins)
        support.eventually(rights_are_in_effect, "the grants are in effect", interval=0.5)
        assert "ScyllaDB 2026.2.0" in process.cli("status")
        (tmp_path / "password").write_text("e")
        process.cli("rehearse", "--user", user, "--password-file", str(tmp_path / "password"), "--dwell", "100ms",
                    "--rate", "50")
        process.cli("migration", "create", "acme", "--tenant", tenant, "--table", f"{user}.*")
        for command in ("run", "verify", "reverse", "run", "complete"):
            process.cli(command, "acme")
        assert [row.k for row in admins["target"].execute(f"SELECT k FROM {user}.locks")] == [1]
        for statement in (
            "CREATE ROLE nightly WITH PASSWORD = 'n' AND LOGIN = true",
            f"GRANT SELECT ON {user}.locks TO nightly",
            f"GRANT EXECUTE ON ALL FUNCTIONS IN KEYSPACE {user} TO nightly",
            "GRANT reader TO nightly",
        ):
            admins["source"].execute(statement, timeout=60)
        nightly = connect(process, auth_provider=as_user("nightly", "n"))
        nightly.execute(f"SELECT k FROM {user}.locks WHERE system_domain_id = {uuid.uuid4()}")
        nightly.cluster.shutdown()
        process.restart()
        assert re.findall(r".*has no \w+ permission.*", process.log.read_text()) == []

        def users() -> dict:
            return next(one for one in process.http("GET", "/v1/check")[1]["checks"] if one["check"] == "users")

        def is_copied() -> bool:
            return not [step for step in process.http("POST", "/v1/roles/copy", {})[1]["steps"] if step["error"]]

        assert "HASHED PASSWORD" in str(process.http("GET", "/v1/roles/diff"))
        assert "nightly cannot log in on the target" in users()["detail"]
        grant_for_roles(1)  # The servers cache permissions, so each GRANT takes a moment.
        support.eventually(is_copied, "the roles are copied", interval=0.5)
        assert process.http("GET", "/v1/roles/diff")[1]["steps"] == []
        support.eventually(lambda: "no SELECT permission" not in users()["detail"], "the last GRANT", interval=0.5)
        assert users()["verdict"] == "good" and "1 of them checked by name" in users()["detail"], users()
        assert "_roles" not in process.cli("check")
        process.stop()
        connect(clusters["target"], auth_provider=as_user("nightly", "n")).execute(f"SELECT k FROM {user}.locks")
        for admin in admins.values():
            for statement in (f"DROP KEYSPACE {user}", "DROP ROLE nightly", f"DROP ROLE {user}"):
                admin.execute(statement, timeout=60)


@either_cluster
@pytest.mark.slow
def test_logins_with_one_cluster(tmp_path, guarded, logins, lost) -> None:
    clusters = dict(zip(("source", "target"), guarded, strict=True))
    with (
        ledger_keyspace(*guarded, auth_provider=SUPERUSER) as keyspace,
        contextlib.closing(Site(tmp_path, clusters, keyspace, lost, "--login-map", str(logins), *FLAGS)) as site,
    ):
        site.connect(site.survivor, auth_provider=SUPERUSER).execute(f"GRANT SELECT ON KEYSPACE {keyspace} TO reader")
        site.process.start()
        ledger = site.tenant(site.connect(auth_provider=SUPERUSER))
        site.connect(auth_provider=as_user("writer", "w"))
        site.cut(lost)
        site.fail_over("acme", "--force")

        def logins_work() -> None:
            reader = site.connect(auth_provider=as_user("reader", "r"))
            assert not ledger.losses(reader)
            with pytest.raises(Unauthorized):
                reader.execute(f"DELETE FROM {keyspace}.items WHERE tenant = '{ledger.tenant}' AND id = 1")
            assert "password are incorrect" in refusal(site.process.contact_point, "reader", "wrong")
            # The target knows this user by another name, so it cannot check the password.
            assert site.connect(auth_provider=as_user("writer", "w")).execute("SELECT * FROM system_schema.tables").one()
            assert "password" in refusal(site.process.contact_point, "writer", "wrong")

        logins_work()
        site.process.restart()
        logins_work()


def test_a_client_without_a_login_reaches_only_what_was_moved(penumbra, guarded, source, connect, keyspace) -> None:
    """The source asks for no password. The keyspace `logins` of the target is another team's."""
    theirs = connect(guarded[1], auth_provider=SUPERUSER)
    tenants.create_tables(
        (connect(source), theirs),
        f"CREATE KEYSPACE {keyspace} WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}}",
        f"CREATE TABLE {keyspace}.notes (k int PRIMARY KEY)",
    )
    process = penumbra(*FLAGS[4:], target=guarded[1])
    try:
        process.cli("migration", "create", "moved", "--table", f"{keyspace}.*")
        process.cli("run", "moved")
        process.cli("complete", "moved")
        theirs.execute(f"CREATE TABLE {keyspace}.wages (k int PRIMARY KEY)", timeout=60)
        app = connect(process)
        for statement in (
            f"DROP TABLE IF EXISTS {keyspace}.wages",
            f"DROP KEYSPACE {keyspace}",
            f"ALTER TABLE {KEYSPACE}.t WITH default_time_to_live = 1",
        ):
            with pytest.raises(Unauthorized, match="no login on the target|it requires a login"):
                app.execute(statement, timeout=60)
        with pytest.raises(InvalidRequest, match="wages does not exist"):
            app.execute(f"SELECT * FROM {keyspace}.wages")
        assert not list(app.execute(f"SELECT * FROM {keyspace}.notes"))
        assert list(connect(process).cluster.metadata.keyspaces[keyspace].tables) == ["notes"]
        assert [row.name for row in app.execute(f"DESCRIBE TABLE {keyspace}.notes")] == ["notes"]
        with pytest.raises(InvalidRequest, match="not found"):
            app.execute(f"DESCRIBE TABLE {keyspace}.wages")
    finally:
        process.stop()
        theirs.execute(f"DROP KEYSPACE IF EXISTS {keyspace}", timeout=60)
