"""Nodes restart, stall, leave and lose writes."""

import uuid

import notes
from application import outcome
from cassandra.cluster import EXEC_PROFILE_DEFAULT
from cassandra.policies import ConstantSpeculativeExecutionPolicy
from migration import NOTICE
from twins import ExtraErrors, WrongRead, comes_true


def test_a_node_of_the_primary_restarts(begin) -> None:
    it = begin()
    with it.twins.event("a node restarted"):
        it.source.restart(1)  # the proxy's only contact point
    it.switch()


def test_a_node_of_the_primary_stalls(begin) -> None:
    it = begin()
    reads = {each: each.session.prepare(f"SELECT id FROM {each.table} WHERE system_domain_id = ?") for each in it.twins}

    def failed_reads() -> list[int]:
        """Both applications have speculative executions, and give up after two seconds."""
        sent = {application: [] for application in it.twins}
        for application, read in reads.items():
            read.is_idempotent = True
            profile = application.session.execution_profile_clone_update(
                EXEC_PROFILE_DEFAULT,
                request_timeout=2,
                speculative_execution_policy=ConstantSpeculativeExecutionPolicy(0.3, 2),
            )
            for number in range(30):
                key = (uuid.UUID(int=number),)
                sent[application].append(application.session.execute_async(read, key, execution_profile=profile))
        return [sum(outcome(future.result) != [] for future in futures) for futures in sent.values()]

    assert failed_reads() == [0, 0], "reads fail without a stall"
    with it.twins.event("a node stalled"):
        with it.source.stalled(node=2):
            proxied, direct = failed_reads()
        it.twins.go_on()
    it.switch()
    if proxied > direct:
        raise ExtraErrors(f"of 30 reads during the stall, {direct} failed directly and {proxied} through the proxy")


def test_a_node_of_the_primary_leaves_and_joins(begin) -> None:
    it = begin(twin_on="target", phase="target_primary")
    with it.twins.event("a node left and joined"):
        it.target.leave_and_join(3)
    it.switch()


def test_the_primary_loses_its_last_writes(begin) -> None:
    """The direct application loses them for good. The proxied one has a standby, which must keep them."""
    it = begin()
    it.twins.execute(notes.insert(1))
    verified = it.migration.show()["verify"]["finished_at"]
    with it.twins.event("the source lost power", loses_writes=True), it.source.losing_writes():
        it.twins.execute(notes.delete(1), notes.insert(2))
    assert notes.read(it.twins.direct) == [1], "the source has lost nothing"
    # The operator comes later than the verify that Penumbra may start.
    comes_true(lambda: it.migration.show()["verify"]["finished_at"] not in (verified, None), NOTICE)
    it.fail_over()
    if (found := notes.read(it.twins.proxied)) != [2]:
        raise WrongRead(f"the application deleted row 1 and inserted row 2, and after the failover it reads {found}")
