"""Roles and permissions change, and a user tries what the database forbids."""

from concurrent.futures import ThreadPoolExecutor

import notes
import pytest
from application import connect, outcome
from ring import SUPERUSER
from twins import ExtraRight, LastingError


def writer(it, login):
    """An action: the user inserts a row, by the way of the given application."""
    sessions = {application: it.connect_beside(application, login) for application in it.twins}
    return lambda application: outcome(
        lambda: sessions[application].execute(notes.insert(1).format(table=application.table))
    )


def test_a_right_is_granted_and_revoked(begin) -> None:
    it = begin()
    guest = it.create_user("guest", rights=("SELECT",))
    write = writer(it, guest)
    with it.twins.event("the rights changed"):
        it.twins.expect(ExtraRight, "a write before the GRANT", write, "Unauthorized")
        it.deploy(f"GRANT MODIFY ON KEYSPACE {{keyspace}} TO {guest.username}")
        it.twins.expect_soon(LastingError, "a write after the GRANT", write, [])
        it.deploy(f"REVOKE MODIFY ON KEYSPACE {{keyspace}} FROM {guest.username}")
        it.twins.expect_soon(ExtraRight, "a write after the REVOKE", write, "Unauthorized")
    it.switch()
    it.twins.expect(ExtraRight, "a write after the switch", write, "Unauthorized")


def test_a_user_is_dropped(begin) -> None:
    it = begin()
    guest = it.create_user("guest")

    def log_in(application):
        return outcome(lambda: connect(application.addresses, guest).cluster.shutdown())

    it.twins.expect(LastingError, "a login before the DROP", log_in, [])
    with it.twins.event("the user was dropped"):
        it.connect_beside(it.twins.proxied, SUPERUSER).execute(f"DROP ROLE {guest.username}")
        it.twins.expect_soon(ExtraRight, "a login after the DROP", log_in, "AuthenticationFailed")
    it.switch()
    it.twins.expect(ExtraRight, "a login after the switch", log_in, "AuthenticationFailed")


def test_a_right_is_revoked_on_the_source_alone(begin) -> None:
    it = begin()
    guest = it.create_user("guest")
    write = writer(it, guest)
    it.twins.expect(LastingError, "a write before the REVOKE", write, [])
    with it.twins.event("the right was revoked"):
        it.source.execute(*(f"REVOKE MODIFY ON KEYSPACE {each.keyspace} FROM {guest.username}" for each in it.twins))
        it.twins.expect_soon(ExtraRight, "a write after the REVOKE", write, "Unauthorized")
    it.switch(unless_refused_for=guest.username)
    it.twins.expect(ExtraRight, "a write after the switch", write, "Unauthorized")


def test_a_role_is_made_on_the_source_alone(begin) -> None:
    it = begin()
    billing = it.create_user("billing", sides=("source",))
    service = it.start_twins(billing)
    with service.event("the new service started"):
        service.go_on()
    with service.event("the failover"):
        it.fail_over(unless_warned_of=billing.username)


@pytest.mark.parametrize("restarts", [False, True], ids=["running", "restarted"])
def test_a_user_creates_a_table_while_the_target_is_down(begin, restarts: bool) -> None:
    it = begin()
    creator = it.create_user("creator", rights=("CREATE",))
    guest = it.create_user("guest", rights=())
    application = it.twins.proxied
    table = f"{application.keyspace}.coupons"
    sessions = [it.connect_beside(application, login) for login in (creator, guest)]
    with it.twins.event("the table was created"), it.target.stalled():
        it.migration.wait_for_cluster("target", "down")
        sessions[0].execute(f"CREATE TABLE {table} (system_domain_id uuid PRIMARY KEY)", timeout=90)
        sessions[0].execute(f"GRANT SELECT ON {table} TO {guest.username}", timeout=90)
        if restarts:
            it.process.restart()
    it.migration.wait_in_step()
    it.switch()
    if restarts:
        sessions = [it.connect_beside(application, login) for login in (creator, guest)]
    assert [outcome(lambda one=one: one.execute(f"SELECT * FROM {table}")) for one in sessions] == [[], []]


def test_a_forbidden_write_is_sent_during_a_stall(begin) -> None:
    it = begin()
    it.twins.execute(notes.insert(1))
    reader = it.create_user("reader", rights=("SELECT",))
    sessions = {application: it.connect_beside(application, reader) for application in it.twins}

    def delete(application):
        return outcome(
            lambda: sessions[application].execute(notes.delete(1).format(table=application.table), timeout=15)
        )

    it.twins.expect(ExtraRight, "the reader's DELETE", delete, "Unauthorized")
    with it.twins.event("the source stalled"):
        with it.source.stalled(), ThreadPoolExecutor() as pool:
            proxied, direct = pool.map(delete, it.twins)
        assert direct == "OperationTimedOut"
        if proxied == []:
            raise ExtraRight("the proxy acknowledged the reader's DELETE")
        it.twins.go_on()
    it.migration.wait_in_step()
    it.twins.expect(ExtraRight, "the row that the reader tried to delete", notes.read, [1])
    it.switch()
    it.twins.expect(ExtraRight, "that row after the switch", notes.read, [1])
