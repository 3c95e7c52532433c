"""The primary changes, as planned or after its loss. The clusters have been through all other events by now."""

from twins import ExtraErrors


def test_a_switch_and_its_reverse(begin) -> None:
    it = begin()
    for phase in ("target_primary", "shadow_sync"):
        it.switch()
        assert it.migration.show()["phase"] == phase
    if it.twins.proxied.failures > it.twins.direct.failures:
        raise ExtraErrors(f"{it.twins.proxied.failures} requests failed through the proxy")


def test_a_failover_and_the_way_back(begin) -> None:
    it = begin(twin_on="target")
    with it.source.stalled():
        it.migration.wait_for_cluster("source", "down")
        it.fail_over()
    it.switch()
    assert it.migration.show()["phase"] == "shadow_sync"
