"""Users with different rights send each kind of statement, in each phase and during each fault. What the source refuses
on a direct connection must fail through the proxy, and must change nothing on either cluster."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
import support
from cassandra import Unauthorized
from cassandra.auth import PlainTextAuthProvider
from outage import Site
from support import CassandraCluster, eventually
from tenants import advance

pytestmark = [pytest.mark.slow, pytest.mark.cassandra_only("the clusters of this file are its own")]

SUPERUSER = PlainTextAuthProvider("cassandra", "cassandra")
FLAGS = [f"--{side}-{key}=cassandra" for side in ("source", "target") for key in ("user", "password")]
FLAGS += ["--request-timeout=3s", "--shadow-timeout=500ms", "--schema-timeout=3s"]
REPLICATION = "{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}"
RIGHTS = {"nobody": [], "reader": ["SELECT"], "feeder": ["MODIFY"], "architect": ["ALTER", "CREATE"]}
TABLES = {
    "notes": "tenant text, id int, body text, tags list<text>, PRIMARY KEY (tenant, id)",
    "visits": "tenant text PRIMARY KEY, hits counter",
}
ACME, BIRCH = "tenant = 'acme' AND id = 1", "tenant = 'birch' AND id = 1"
# The tenant birch stays on the source, so some of these span both primaries.
READS = [
    f"SELECT body FROM {{ks}}.notes WHERE {ACME}",
    "SELECT body FROM {ks}.notes",
    "SELECT count(*) FROM {ks}.notes",
    "SELECT sum(id) FROM {ks}.notes",
    "SELECT salted_hash FROM system_auth.roles",
    "LIST ALL PERMISSIONS",
]
CHANGES = [
    "INSERT INTO {ks}.notes (tenant, id, body) VALUES ('acme', 2, 'forbidden')",
    "DELETE FROM {ks}.notes WHERE tenant = 'acme'",
    "DELETE FROM {ks}.notes WHERE tenant IN ('acme', 'birch')",
    f"UPDATE {{ks}}.notes SET tags = tags + ['forbidden'] WHERE {ACME}",
    f"UPDATE {{ks}}.notes SET body = 'forbidden' WHERE {ACME} IF EXISTS",
    "UPDATE {ks}.visits SET hits = hits + 1 WHERE tenant = 'acme'",
    f"BEGIN BATCH DELETE FROM {{ks}}.notes WHERE {ACME}; DELETE FROM {{ks}}.notes WHERE {BIRCH}; APPLY BATCH",
    f"BEGIN UNLOGGED BATCH DELETE FROM {{ks}}.notes WHERE {ACME}; DELETE FROM {{ks}}.notes WHERE {BIRCH}; APPLY BATCH",
    "TRUNCATE {ks}.notes",
    "ALTER TABLE {ks}.notes ADD IF NOT EXISTS extra int",
    "CREATE TABLE IF NOT EXISTS {ks}.more (tenant text PRIMARY KEY)",
    "DROP TABLE {ks}.visits",
    "CREATE ROLE intruder WITH LOGIN = true AND PASSWORD = 'secret'",
    "GRANT MODIFY ON KEYSPACE {ks} TO nobody",
]
PRIMARY = {"source_only": "source", "shadow_async": "source", "shadow_sync": "source"}
PRIMARY |= {"target_primary": "target", "target_only": "target"}


def login(user):
    return PlainTextAuthProvider(user, "secret")


@pytest.fixture(scope="module")
def clusters():
    made = {}
    try:
        for side, version, last in (("source", "4.1", 21), ("target", "5.0", 22)):
            name, address = f"{support.PREFIX}-permissions-{side}", f"{support.NET}.{last}"
            made[side] = CassandraCluster.up(name, "--version", version, "--address", address, "--auth")
        yield made
    finally:
        for cluster in made.values():
            cluster.down()


@pytest.fixture(scope="module")
def admins(clusters):
    sessions = {side: support.connect(one.contact_point, auth_provider=SUPERUSER) for side, one in clusters.items()}
    for user in RIGHTS:
        sessions["source"].execute(f"CREATE ROLE {user} WITH LOGIN = true AND PASSWORD = 'secret'")
        password = support.hashed_password(sessions["source"], user)
        sessions["target"].execute(f"CREATE ROLE {user} WITH LOGIN = true AND {password}")
    yield sessions
    for session in sessions.values():
        session.cluster.shutdown()


def create_keyspace(session, keyspace):
    session.execute(f"CREATE KEYSPACE {keyspace} WITH replication = {REPLICATION}", timeout=60)
    for table, columns in TABLES.items():
        session.execute(f"CREATE TABLE {keyspace}.{table} ({columns})", timeout=60)
    for user, rights in RIGHTS.items():
        for right in rights:
            session.execute(f"GRANT {right} ON KEYSPACE {keyspace} TO {user}")


def error_of(session, statement):
    try:
        session.execute(statement, timeout=20)
    except Exception as error:  # During a fault, the driver has many kinds.
        return error
    return None


@pytest.fixture(scope="module")
def forbidden(clusters, admins):
    """The pairs of user and statement that the source refuses, tried on a keyspace of their own."""
    create_keyspace(admins["source"], "direct")
    pairs = []
    for user in RIGHTS:
        session = support.connect(clusters["source"].contact_point, auth_provider=login(user))
        errors = {text: error_of(session, text.format(ks="direct")) for text in READS + CHANGES}
        session.cluster.shutdown()
        assert all(error is None or isinstance(error, Unauthorized) for error in errors.values()), errors
        pairs += [(user, text) for text, error in errors.items() if error]
    admins["source"].execute("DROP KEYSPACE direct", timeout=60)
    assert {text for _, text in pairs} == set(READS + CHANGES)
    return pairs


def contents(session, keyspace):
    queries = [f"SELECT * FROM {keyspace}.{table}" for table in TABLES]
    queries += [f"SELECT * FROM system_schema.columns WHERE keyspace_name = '{keyspace}'"]
    queries += ["LIST ROLES", "LIST ALL PERMISSIONS"]
    return [session.execute(query).all() for query in queries]


class Trial:
    """One proxy with the tenant acme in a phase, and the users' sessions."""

    def __init__(self, site, admins, forbidden):
        self.site, self.admins, self.forbidden = site, admins, forbidden
        self.before = self.stored()
        self.sessions = {}

    def stored(self):
        return {side: contents(session, self.site.keyspace) for side, session in self.admins.items()}

    def log_in(self):
        for session in self.sessions.values():
            session.cluster.shutdown()
        self.sessions = {user: self.site.connect(auth_provider=login(user)) for user in RIGHTS}

    def send_all(self):
        def send(pair):
            return error_of(self.sessions[pair[0]], pair[1].format(ks=self.site.keyspace))

        with ThreadPoolExecutor(len(self.forbidden)) as pool:
            errors = dict(zip(self.forbidden, pool.map(send, self.forbidden), strict=True))
        assert not [pair for pair, error in errors.items() if error is None]
        return errors

    def expect_refusals(self):
        self.log_in()
        for user, text in self.forbidden:
            error = error_of(self.sessions[user], text.format(ks=self.site.keyspace))
            is_unmergeable = "sum(" in text and "Penumbra" in str(error)
            assert isinstance(error, Unauthorized) or is_unmergeable, (user, text, error)
        assert self.sessions["reader"].execute(READS[0].format(ks=self.site.keyspace)).one().body == "kept"

    def send_during(self, side, mode):
        self.log_in()
        self.site.relays[side].set(mode)
        return self.send_all()

    def recover(self, side):
        self.site.restore(side)
        self.site.process.settled()
        admin = self.site.connect(auth_provider=SUPERUSER)

        def is_served():
            return not error_of(admin, READS[1].format(ks=self.site.keyspace))

        eventually(is_served, "the proxy reads both clusters again")
        assert self.stored() == self.before


@pytest.mark.parametrize("phase", PRIMARY)
def test_what_is_refused_directly_has_no_effect(tmp_path, clusters, admins, forbidden, phase):
    for session in admins.values():
        create_keyspace(session, phase)
    with contextlib.closing(Site(tmp_path, clusters, phase, PRIMARY[phase], *FLAGS)) as site:
        site.process.start()
        for tenant in ("acme", "birch"):
            admins["source"].execute(f"INSERT INTO {phase}.notes (tenant, id, body) VALUES ('{tenant}', 1, 'kept')")
        site.cli("migration", "create", "acme", "--tenant", "acme", "--table", f"{phase}.*")
        if phase == "shadow_async":
            site.cli("switch", "acme", "--to", phase)
            site.process.cli("copy", "acme")
        elif phase != "source_only":
            advance(site.process, "acme", phase)
        trial = Trial(site, admins, forbidden)
        trial.expect_refusals()
        assert trial.stored() == trial.before

        # A deaf link delivers no request, so Penumbra gets no verdict on any of them.
        for side, mode in ((site.lost, "deaf"), (site.survivor, "cut")):
            errors = trial.send_during(side, mode)
            assert side != site.lost or not all(isinstance(error, Unauthorized) for error in errors.values())
            trial.recover(side)

        trial.send_during(site.lost, "deaf")
        site.process.kill9()
        site.relays[site.lost].set("open")
        site.process.start()
        trial.recover(site.lost)

        if phase in ("shadow_sync", "target_primary"):
            site.wait_in_step()
            trial.send_during(site.lost, "deaf")
            site.cut(site.lost)
            site.fail_over("acme", "--force")
            trial.log_in()
            trial.send_all()
            trial.recover(site.lost)
        trial.expect_refusals()
    for session in admins.values():
        session.execute(f"DROP KEYSPACE {phase}", timeout=60)
