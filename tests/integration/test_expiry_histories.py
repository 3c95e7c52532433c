"""A moved table expires as a twin that stayed, whatever writes and TTLs have made its rows."""

import random
import time

import pytest
from cassandra.concurrent import execute_concurrent
from tenants import FLAGS, advance, create_tables, rows

TABLE = (
    "CREATE TABLE {} (tenant text, part int, a int, b int, v int, w int, s set<int>, m map<int, int>, l list<int>, "
    "shared set<int> static, PRIMARY KEY ((tenant, part), a, b)) WITH CLUSTERING ORDER BY (a DESC, b ASC)"
)
PARTITIONS = 12
WRITES = 60  # of each partition
# Seconds after the first write. The move ends before the first, and the tables are compared around each.
ENDS = (90, 110, 130)
MARGIN = 8


def draw_write(dice: random.Random, part: int) -> tuple[str, int | None]:
    """A statement with places for its table and TTL, and the time at which its values end."""
    a, b, n = dice.randrange(4), dice.randrange(4), dice.randrange(3)
    partition = f"tenant = 'acme' AND part = {part}"
    row = f"{partition} AND a = {a} AND b = {b}"
    insert = "INSERT INTO <table> (tenant, part, a, b{}) VALUES ('acme', {}, {}, {}{}) USING TTL <ttl>"
    changes = [f"v = {n}", f"w = {n}", "v = null", f"s = s + {{{n}}}", f"s = s - {{{n}}}", f"m[{n}] = {a}"]
    changes += [f"l = l + [{n}]", f"l = [{n}, {n}]", f"shared = shared + {{{n}}}"]
    change = dice.choice(changes)
    statements = {
        insert.format("", part, a, b, ""): 20,
        insert.format(", v", part, a, b, f", {n}"): 10,
        insert.format(", s, l", part, a, b, f", {{{n}}}, [{n}]"): 5,
        f"UPDATE <table> USING TTL <ttl> SET {change} WHERE {partition if 'shared' in change else row}": 55,
        f"DELETE v, s FROM <table> WHERE {row}": 4,
        f"DELETE FROM <table> WHERE {row}": 4,
        f"DELETE FROM <table> WHERE {partition} AND a = {a}": 2,
    }
    return dice.choices(list(statements), list(statements.values()))[0], dice.choice((None, *ENDS))


@pytest.mark.slow
@pytest.mark.cassandra_only("the shim shows no row markers")
@pytest.mark.parametrize("scope", [(), ("--tenant", "acme")], ids=["table", "tenant"])
def test_a_moved_table_expires_as_its_twin(penumbra, connect, both, keyspace, scope) -> None:
    seed = random.randrange(1 << 32)
    dice = random.Random(seed)
    create_tables(both, TABLE.format("moves"), TABLE.format("stays"))
    process = penumbra(*FLAGS)
    began = time.time()
    for _ in range(WRITES):
        writes = []
        for statement, end in (draw_write(dice, part) for part in range(PARTITIONS)):
            ttl = "0" if end is None else str(round(began + end - time.time()))
            writes += [(statement.replace("<table>", name).replace("<ttl>", ttl), ()) for name in ("moves", "stays")]
        execute_concurrent(both[0], writes)

    process.cli("migration", "create", "acme", "--table", f"{keyspace}.moves", *scope)
    advance(process, "acme", "target_only")
    assert time.time() < began + ENDS[0] - MARGIN, "the move took too long for this test"

    app = connect(process)
    sizes = []
    for at in (ENDS[0] - MARGIN, *(end + MARGIN for end in ENDS)):
        time.sleep(max(began + at - time.time(), 0))  # The TTLs count real time.
        select = "SELECT * FROM {}.{} WHERE tenant = 'acme' AND part = {}"
        moved, stayed = (
            [row for part in range(PARTITIONS) for row in rows(app, select.format(keyspace, name, part))]
            for name in ("moves", "stays")
        )
        assert moved == stayed, f"seed {seed}, after {at} s"
        sizes.append(len(stayed))
    assert sizes[0] > sizes[-1] > 0
