"""Cassandra 5.0 decides by a connection's certificate or address. The proxy's connections are not the client's."""

import json
import subprocess
from pathlib import Path

import pytest
import support
import tenants
from authority import trusting
from cassandra import Unauthorized
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import NoHostAvailable
from cassandra.connection import ConnectionShutdown
from support import CassandraCluster, eventually

pytestmark = [pytest.mark.slow, pytest.mark.cassandra_only("the secured cluster of this file is its own")]

SUPERUSER = PlainTextAuthProvider("cassandra", "cassandra")
READER = PlainTextAuthProvider("reader", "secret")
IMPOSTOR = PlainTextAuthProvider("reader", "wrong")
OWN_LOGIN = ("--source-user", "cassandra", "--source-password", "cassandra")
FALLBACK = "MutualTlsWithPasswordFallbackAuthenticator"
INSERT = "INSERT INTO identities.notes (tenant) VALUES ('acme')"
SCHEMA = (
    "CREATE KEYSPACE IF NOT EXISTS identities WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE IF NOT EXISTS identities.notes (tenant text PRIMARY KEY)",
)


def restart(cluster, **settings):
    cluster.do("kill")
    cluster.do("restart", *(f"--set={key}={json.dumps(value)}" for key, value in settings.items()))


def choose(cluster, authenticator, allows_plain=False):
    folder = Path(cluster.tls["ca"]).parent
    encryption = {"enabled": True, "optional": allows_plain, "require_client_auth": True, "store_type": "PKCS12"}
    for store, file in (("keystore", "server.p12"), ("truststore", "trust.p12")):
        encryption |= {store: str(folder / file), f"{store}_password": "penumbra"}
    parameters = {"validator_class_name": "org.apache.cassandra.auth.SpiffeCertificateValidator"}
    restart(
        cluster,
        authenticator={"class_name": f"org.apache.cassandra.auth.{authenticator}", "parameters": parameters},
        client_encryption_options=encryption,
    )


def with_certificate(cluster):
    return {"ssl_context": trusting(cluster.tls["ca"], (cluster.tls["cert"], cluster.tls["key"]), names=False)}


def tls_flags(cluster, side="source"):
    files = [f"--{side}-tls.{key}={cluster.tls[key]}" for key in ("ca", "cert", "key")]
    return [*files, "--accept-weaker-links=applications,target"]


@pytest.fixture(scope="module")
def secured(target):
    """Its client certificate belongs to a superuser. Each test chooses the authenticator."""
    name, address = f"{support.PREFIX}-identities", f"{support.NET}.21"
    cluster = CassandraCluster.up(name, "--version", "5.0", "--address", address, "--auth", "--tls", "mutual")
    try:
        admin = support.connect(cluster.contact_point, auth_provider=SUPERUSER, **with_certificate(cluster))
        other = support.connect(target.contact_point)
        tenants.create_tables((admin, other), *SCHEMA)
        for statement in (
            "CREATE ROLE certified WITH LOGIN = true AND SUPERUSER = true",
            "ADD IDENTITY 'spiffe://penumbra.test/client' TO ROLE 'certified'",
            "CREATE ROLE reader WITH LOGIN = true AND PASSWORD = 'secret'",
            "GRANT SELECT ON KEYSPACE identities TO reader",
        ):
            admin.execute(statement)
        admin.cluster.shutdown()
        yield cluster
        other.execute("DROP KEYSPACE identities", timeout=60)
        other.cluster.shutdown()
    finally:
        cluster.down()


def login_error(process, login):
    with pytest.raises(NoHostAvailable) as refused:
        support.connect(process.contact_point, auth_provider=login)
    return str(refused.value)


def is_locked_out(session):
    try:
        session.execute(INSERT)
    except (NoHostAvailable, ConnectionShutdown):
        return True
    return False


def run_init(tmp_path, source, target, *flags):
    command = [support.binary(), "init", "--source", source.contact_point, "--target", target.contact_point]
    command += ["--output", tmp_path / "penumbra.yaml", "--overwrite", "--start-timeout=3s", *flags]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stdout + done.stderr


def test_a_cluster_that_begins_to_trust_the_certificate_gets_no_login(penumbra, secured, connect):
    process = penumbra(*OWN_LOGIN, *tls_flags(secured), source=secured)
    assert "password are incorrect" in login_error(process, IMPOSTOR)
    with pytest.raises(Unauthorized):
        connect(process, auth_provider=READER).execute(INSERT)
    choose(secured, FALLBACK)
    for _ in range(2):
        for login in (IMPOSTOR, READER):
            login_error(process, login)
        eventually(lambda: "by its certificate" in process.log.read_text(), "the log has the reason")


@pytest.mark.parametrize("authenticator", ["MutualTlsAuthenticator", FALLBACK])
def test_a_certificate_with_a_role_is_refused(penumbra, secured, target, connect, tmp_path, authenticator):
    choose(secured, authenticator)
    # The server itself gives this certificate's role to any password.
    connect(secured, auth_provider=IMPOSTOR, **with_certificate(secured)).execute(INSERT)
    for own_login in (OWN_LOGIN, ()):
        with pytest.raises(AssertionError, match="by its certificate.*--source-shared-role"):
            penumbra(*own_login, *tls_flags(secured), "--start-timeout=3s", source=secured)
    status, told = run_init(tmp_path, secured, target, *OWN_LOGIN, *tls_flags(secured))
    assert status == 1 and "by its certificate" in told, told

    connect(penumbra(*tls_flags(secured), "--source-shared-role=true", source=secured)).execute(INSERT)


def test_the_fallback_checks_passwords_without_a_certificate(penumbra, secured, target, connect, tmp_path):
    choose(secured, FALLBACK, allows_plain=True)
    process = penumbra(*OWN_LOGIN, source=secured)
    assert "password are incorrect" in login_error(process, IMPOSTOR)
    with pytest.raises(Unauthorized):
        connect(process, auth_provider=READER).execute(INSERT)

    # The target has Cassandra's defaults.
    status, told = run_init(tmp_path, secured, target, *OWN_LOGIN)
    assert status == 0 and "checks no passwords" in told and "reader would gain MODIFY" in told, told
    checks = {one["check"]: one["detail"] for one in process.http("GET", "/v1/check")[1]["checks"]}
    assert "checks no passwords" in checks["access"] and "reader would gain MODIFY" in checks["users"], checks


def test_a_target_without_passwords_outlasts_no_drop_and_no_revoke_unnoticed(penumbra, secured, connect):
    choose(secured, FALLBACK, allows_plain=True)
    process = penumbra(*OWN_LOGIN, *tenants.FLAGS, "--accept-new-rights=*", source=secured)
    admin, direct = (connect(way, auth_provider=SUPERUSER) for way in (process, secured))
    admin.execute("CREATE ROLE leaver WITH LOGIN = true AND PASSWORD = 'secret'")
    admin.execute("GRANT MODIFY ON KEYSPACE identities TO leaver")
    tenants.move(process, "identities", "acme", "target_primary")
    leaver = connect(process, auth_provider=PlainTextAuthProvider("leaver", "secret"))
    leaver.execute(INSERT)
    (warning,) = admin.execute("REVOKE MODIFY ON KEYSPACE identities FROM leaver").response_future.warnings
    assert "checks no permissions" in warning
    direct.execute("DROP ROLE leaver")
    eventually(lambda: is_locked_out(leaver), "the connection ends", interval=0.5)


def test_a_role_with_a_cidr_rule_is_refused_unless_accepted(penumbra, secured, connect):
    choose(secured, FALLBACK, allows_plain=True)
    rules = {"class_name": "CassandraCIDRAuthorizer", "parameters": {"cidr_authorizer_mode": "ENFORCE"}}
    connect(secured, auth_provider=SUPERUSER).execute(
        "INSERT INTO system_auth.cidr_groups (cidr_group, cidrs) VALUES ('proxies', {('127.0.0.0', 8)})"
    )
    restart(secured, cidr_authorizer=rules)
    admin = connect(secured, auth_provider=SUPERUSER)
    admin.execute("CREATE ROLE office WITH LOGIN = true AND PASSWORD = 'secret' AND ACCESS FROM CIDRS {'proxies'}")
    office = PlainTextAuthProvider("office", "secret")
    process = penumbra(*OWN_LOGIN, source=secured)
    assert "restricts office to CIDR groups" in login_error(process, office)
    connect(process, auth_provider=READER)
    tenants.restart_with(process, "--accept-new-rights=office")
    assert connect(process, auth_provider=office).execute("SELECT key FROM system.local").one()
    process.stop()

    admin.execute("CREATE ROLE mover WITH LOGIN = true AND PASSWORD = 'secret'")
    admin.execute("GRANT SELECT ON system_views.settings TO mover")
    mover = ("--source-user", "mover", "--source-password", "secret")
    process = penumbra(*mover, source=secured)
    grant = "GRANT SELECT ON TABLE system_auth.cidr_permissions TO mover;"
    assert grant in login_error(process, office) and grant in login_error(process, READER)
    assert grant in process.cli("status")
    admin.execute(grant)
    eventually(lambda: "restricts office to CIDR groups" in login_error(process, office), "the rules are read")
    connect(process, auth_provider=READER)
    process.stop()

    # Without its CIDR authorizer the cluster has no rules, so it needs no permission to read them.
    admin.execute("REVOKE SELECT ON system_auth.cidr_permissions FROM mover")
    admin.execute("DROP ROLE office")
    restart(secured, cidr_authorizer=None)
    connect(penumbra(*mover, source=secured), auth_provider=READER)
    connect(secured, auth_provider=SUPERUSER).execute("DROP ROLE mover")


def test_a_target_with_passwords_and_no_authorizer_closes_the_gate(penumbra, secured, connect):
    name, address = f"{support.PREFIX}-no-authorizer", f"{support.NET}.22"
    options = ("--version", "5.0", "--address", address, "--auth", "--set", "authorizer=AllowAllAuthorizer")
    lenient = CassandraCluster.up(name, *options)
    try:
        choose(secured, FALLBACK, allows_plain=True)
        tenants.create_tables((connect(lenient, auth_provider=SUPERUSER),), *SCHEMA)
        logins = (*OWN_LOGIN, "--target-user", "cassandra", "--target-password", "cassandra")
        process = penumbra(*logins, *tenants.FLAGS, source=secured, target=lenient)
        process.http("POST", "/v1/roles/copy", {})
        tenants.create(process, "identities", "acme")
        problem = tenants.closed_gates(process, "run", "acme")["users_ready"]
        assert "reader would gain MODIFY" in problem and "authorizer: CassandraAuthorizer" in problem
        tenants.restart_with(process, "--accept-new-rights=reader")
        process.cli("run", "acme")
        with pytest.raises(Unauthorized):
            connect(process, auth_provider=READER).execute("DROP TABLE identities.notes")
        process.stop()
    finally:
        lenient.down()
