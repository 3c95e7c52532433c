"""The runbook of docs/distance.md, with the target 80 ms away."""

import pytest
import support
from outage import ledger_keyspace
from site_loss import lose_site


@pytest.mark.slow
def test_no_acknowledged_write_is_lost_with_the_site_of_the_source_and_the_proxy(tmp_path, source, target):
    with ledger_keyspace(source, target) as keyspace:
        seen = lose_site(tmp_path, (source.contact_point, target.contact_point), keyspace, support.NET, 0.08)
    assert seen.acknowledged > 400
    assert seen.losses == []
    assert seen.names[0] == seen.names[1], "the application's cluster has another name"
