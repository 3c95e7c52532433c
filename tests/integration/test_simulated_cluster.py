"""The simulated cluster (tests/sim/cluster) answers as Cassandra does.

The same random statements go to a real cluster and to a simulated one of the same release. The answers must have
the same columns, rows, pages, markers and error codes. The simulation may instead say that it does not model a
statement. PENUMBRA_SEED and PENUMBRA_STATEMENTS choose another or a longer run.
"""

from __future__ import annotations

import os
import re
import socket
import subprocess
import sys
import time
import uuid
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from random import Random
from typing import Any

import pytest
import support

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "differential"))

from differ import answers, steps, wire  # noqa: E402
from differ.reads import Reads  # noqa: E402
from differ.schema import KEYSPACE, SchemaMaker, Table, name_of  # noqa: E402
from differ.steps import Step  # noqa: E402
from differ.values import Type  # noqa: E402
from differ.writes import Clock, Text, Writes  # noqa: E402

pytestmark = pytest.mark.cassandra_only("the real cluster is the judge")

ADDRESS = f"{support.NET}.61"
SEED = int(os.environ.get("PENUMBRA_SEED", "1"))
STATEMENTS = int(os.environ.get("PENUMBRA_STATEMENTS", "1000"))
SERVER_ERROR, PROTOCOL_ERROR, READ_FAILURE = 0x0000, 0x000A, 0x1300
# A Java exception; its own paging state of some GROUP BY reads, which it refuses; an index that it still builds.
CASSANDRAS_OWN = (SERVER_ERROR, PROTOCOL_ERROR, READ_FAILURE)
NOT_MODELLED = "the simulation does not model"

# Differences that mean nothing. The texts of errors are the simulation's own.
IGNORED = ("message", "warnings")

OPTIONS = ("additional_write_policy, bloom_filter_fp_chance, caching, cdc, comment, compaction, compression, "
           "crc_check_chance, default_time_to_live, extensions, gc_grace_seconds, max_index_interval, memtable, "
           "min_index_interval, read_repair, speculative_retry")
SCHEMA_TABLES = [
    ("*", "keyspaces"), ("*", "columns"), ("*", "types"), ("*", "indexes"), (f"table_name, flags, {OPTIONS}", "tables"),
    (f"view_name, base_table_name, include_all_columns, where_clause, {OPTIONS}", "views"),
    ("table_name, column_name, kind, type", "dropped_columns")]
SCHEMA_READS = [f"SELECT {columns} FROM system_schema.{table} WHERE keyspace_name = '{KEYSPACE}'"
                for columns, table in SCHEMA_TABLES]

# What the generator does not draw. `$` stands for the keyspace. An indented line continues its statement.
SCRIPT = """
CREATE KEYSPACE $ WITH replication = {'class': 'NetworkTopologyStrategy', 'nowhere': 1}
CREATE KEYSPACE $ WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 1}
CREATE TABLE $.t (k int, c int, d int, s int static, v int, l list<int>, PRIMARY KEY (k, c, d))
    WITH CLUSTERING ORDER BY (c DESC, d ASC)
CREATE TABLE $.t (k int PRIMARY KEY)
CREATE TABLE $.b (k int, c int, v int, w text, PRIMARY KEY (k, c))
    WITH default_time_to_live = 100 AND speculative_retry = 'always'
CREATE TABLE $.bad (k int PRIMARY KEY) WITH read_repair_chance = 0.1
CREATE TABLE $.bad (k int PRIMARY KEY, n counter, v int)
CREATE TABLE $.bad (k int PRIMARY KEY, s int static)
CREATE TABLE $.n (k int, c int, n counter, m counter, PRIMARY KEY (k, c))
CREATE MATERIALIZED VIEW $.v AS SELECT * FROM $.b WHERE k IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL
    PRIMARY KEY (v, k, c)
INSERT INTO $.b (k, c, v, w) VALUES (1, 1, 5, 'a') USING TIMESTAMP 10
INSERT INTO $.b (k, c, v) VALUES (2, 1, 5) USING TTL 0
INSERT INTO $.b (k, c, w) VALUES (3, 1, 'c')
SELECT v, k, c, w, writetime(w), ttl(w) FROM $.v
UPDATE $.b SET v = 6 WHERE k = 1 AND c = 1
SELECT * FROM $.v WHERE v = 5
INSERT INTO $.v (v, k, c) VALUES (1, 1, 1)
TRUNCATE $.v
ALTER TABLE $.b DROP w
ALTER TABLE $.b ADD x int
DROP TABLE $.b
ALTER TABLE $.t WITH compression = {'class': 'ZstdCompressor'}
    AND speculative_retry = '95PERCENTILE' AND read_repair = 'none'
INSERT INTO $.t (k, c, d, s, v) VALUES (1, 1, 1, 1, 1) USING TIMESTAMP 10
INSERT INTO $.t (k, c, d, v) VALUES (1, 1, 2, 2) USING TIMESTAMP 10
INSERT INTO $.t (k, c, d, v) VALUES (1, 2, 1, 3) USING TIMESTAMP 10
INSERT INTO $.t (k, c, d, v) VALUES (1, 3, 1, 4) USING TIMESTAMP 10
DELETE FROM $.t USING TIMESTAMP 10 WHERE k = 1 AND (c, d) > (1, 1) AND (c) < (3)
UPDATE $.t USING TIMESTAMP 20 SET l = [4, 5] WHERE k = 1 AND c = 1 AND d = 1
UPDATE $.t USING TIMESTAMP 20 SET l = [4, 5] WHERE k = 1 AND c = 1 AND d = 1
SELECT * FROM $.t
BEGIN BATCH DELETE FROM $.t WHERE k = 2; DELETE FROM $.t WHERE k = 2 AND c = 2 AND d = 1;
    INSERT INTO $.t (k, c, d) VALUES (2, 1, 1) IF NOT EXISTS; INSERT INTO $.t (k, c, d) VALUES (2, 2, 1) APPLY BATCH
SELECT * FROM $.t WHERE k = 2
ALTER TABLE $.t DROP v USING TIMESTAMP 15000
ALTER TABLE $.t ADD v text
ALTER TABLE $.t ADD v int
SELECT * FROM $.t
SELECT column_name, dropped_time FROM system_schema.dropped_columns WHERE keyspace_name = '$'
UPDATE $.n USING TIMESTAMP 1 SET n = n + 1 WHERE k = 1 AND c = 1
BEGIN COUNTER BATCH UPDATE $.n SET n = n + 1, m = m + 1 WHERE k = 1 AND c = 1;
    UPDATE $.n SET n = n + 2 WHERE k = 1 AND c = 1 APPLY BATCH
DELETE m FROM $.n WHERE k = 1 AND c = 1
UPDATE $.n SET m = m + 5 WHERE k = 1 AND c = 1
SELECT * FROM $.n
TRUNCATE $.t
SELECT * FROM $.t
LIST ROLES
LIST ALL PERMISSIONS
"""


@contextmanager
def simulated(release: str) -> Iterator[str]:
    program = support.binary().with_name("sim_cluster")
    assert program.exists(), f"{program} is not there: build the target sim_cluster_program"

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((ADDRESS, 9042)) == 0

    with subprocess.Popen([program, "simulated", release, ADDRESS]) as process:
        try:
            support.eventually(listens, "the simulated cluster listens")
            yield f"{ADDRESS}:9042"
        finally:
            process.kill()


class Client:
    def __init__(self, address: str, version: int, keyspace: str) -> None:
        self._connection = wire.Connection(address, version)
        self._version, self._keyspace = version, keyspace
        self._prepared: dict[str, answers.Answer] = {}

    def close(self) -> None:
        self._connection.close()

    def pages(self, step: Step) -> list[answers.Answer]:
        if not steps.slots_used(step) <= self._prepared.keys():
            return []
        pages = [self._ask(step, None)]
        while pages[-1].paging_state is not None:
            pages.append(self._ask(step, pages[-1].paging_state))
        if step["kind"] == "prepare" and not pages[0].is_error:
            self._prepared[step["slot"]] = pages[0]
        return pages

    def _ask(self, step: Step, paging_state: bytes | None) -> answers.Answer:
        opcode, body, flags = steps.encode(step, self._version, self._prepared, paging_state)
        return answers.decode(self._connection.ask(opcode, steps.mapped(body, self._keyspace), flags), self._version)

    def forget(self, slot: str) -> None:
        self._prepared.pop(slot, None)


class Comparison:
    """Both clusters, with the same keyspace."""

    def __init__(self, real: Client, ours: Client) -> None:
        self._real, self._ours = real, ours
        self._texts: dict[str, str] = {}
        self.counts: Counter[str] = Counter()
        self.differences: list[str] = []

    def run(self, step: Step) -> None:
        if step["kind"] == "prepare":
            self._texts[step["slot"]] = step["text"]
        ours = self._ours.pages(step)
        if not ours or (ours[0].code == SERVER_ERROR and NOT_MODELLED in ours[0].shown["message"]):
            self.counts["not modelled" if ours else "not prepared"] += 1
            return  # Cassandra must not run it either, or the data would differ.
        real = self._real.pages(step)
        if real and real[-1].code in CASSANDRAS_OWN and (step.get("reads") or ours[0].is_error):
            self.counts["failed in Cassandra"] += 1
            return
        self.counts["refused" if ours[0].is_error else "answered"] += 1
        found = self._compare(step, ours, real)
        if found:
            texts = [step.get("text", "")] + [child.get("text", "") for child in step.get("children", ())]
            texts += [self._texts[slot] for slot in sorted(steps.slots_used(step))]
            self.differences.append(f"{' '.join(texts)} {step.get('values', '')}\n    " + "\n    ".join(found))
            if step["kind"] == "prepare":
                self._ours.forget(step["slot"])

    @staticmethod
    def _compare(step: Step, ours: list[answers.Answer], real: list[answers.Answer]) -> list[str]:
        messages = [f"said: {page.shown['message']}" for page in ours + real if page.is_error]
        for pages in (ours, real):
            # Whether an empty page follows a full one depends on which pager Cassandra has chosen.
            if len(pages) > 1 and not pages[-1].rows and not pages[-1].is_error:
                pages.pop()
                pages[-1].shown["more_pages"] = False
            for page in pages:
                for name in IGNORED:
                    page.shown.pop(name, None)
        loose = step.get("loose", {})
        found = [one for pair in zip(ours, real, strict=False) for one in answers.differences(*pair, loose)]
        if not found and len(ours) != len(real):
            found = [f"{len(ours)} pages instead of {len(real)}"]
        found = [one.replace("proxied", "simulated").replace("direct", "real") for one in found]
        return found + messages if found else []


@contextmanager
def comparison(cluster: support.CassandraCluster, version: int) -> Iterator[Comparison]:
    keyspace = f"t_{uuid.uuid4().hex}"[:len(KEYSPACE)]
    with (simulated(cluster.version[:3]) as address, closing(Client(address, version, keyspace)) as ours,
          closing(Client(cluster.contact_point, version, keyspace)) as real):
        both = Comparison(real, ours)
        try:
            yield both
        finally:
            real.pages(query(f"DROP KEYSPACE IF EXISTS {KEYSPACE}"))
    print(dict(both.counts))
    if both.differences:
        pytest.fail(f"{len(both.differences)} differences:\n" + "\n".join(both.differences[:25]))


def query(text: str, **options: Any) -> Step:
    return {"kind": "query", "text": text, **options}


class TimedCollections(SchemaMaker):
    """Nothing is copied here, so tables with explicit timestamps may have collections too."""

    def _value_type(self, mode: str) -> Type:
        return super()._value_type("free")


class Statements:
    """The random steps. With `now_in_seconds` of protocol v5, days pass during the run, and TTLs compare exactly."""

    def __init__(self, rng: Random, release: str) -> None:
        self._rng, self._release = rng, release
        self._schema = TimedCollections(rng, vectors=release != "4.1")
        self._writes = Writes(rng, Clock(rng, 1_500_000_000_000_000))
        self._reads = Reads(rng, virtual=False)
        self._seconds = int(time.time())
        self._slots = 0
        self._prepared_reads: list[Step] = []

    def all(self, count: int) -> Iterator[Step]:
        yield from map(query, self._schema.statements(5))  # the sixth table would have values that servers make up
        for number in range(1, count + 1):
            self._seconds += self._rng.randrange(400_000 // count)
            drawn = self._draw(self._rng.choice(self._schema.tables))
            if number % (count // 6) == 0:
                drawn += [self._sweep(table) for table in self._schema.tables] + [query(self._schema.change())]
            for step in drawn:
                yield {**step, "now_in_seconds": self._seconds}
        yield from map(query, SCHEMA_READS)

    def _draw(self, table: Table) -> list[Step]:
        rng = self._rng
        text = Text(rng, rng.choice(["literal", "positional", "named"]))
        draw = rng.random()
        if draw < 0.4:
            statement, loose = self._reads.select(table, self._name(table), text)
            made_up = {column: how for column, how in loose.items() if how != "near"}
            options = {"loose": made_up, "reads": True, "page_size": rng.choice([1, 2, 3, 5000])}
        elif draw < 0.45 and self._prepared_reads:
            return [rng.choice(self._prepared_reads)]  # perhaps evicted by a change of the schema
        elif draw < 0.88:
            statement, options = self._writes.write(table, self._name(table), text)
        elif draw < 0.94:
            statement, options = self._writes.text_batch([table], self._name, text)
        else:
            before, batch = self._writes.batch([table], self._name, self._slot)
            return [*before, self._without_clock(batch)]
        step = self._without_clock(query(statement, values=text.values, **options))
        if rng.random() < 0.5:
            return [{**step, "names": text.names}]
        execute = {**step, "kind": "execute", "slot": self._slot(), "text": "", "skip_metadata": rng.random() < 0.5}
        if step.get("reads"):
            self._prepared_reads.append(execute)
        return [{"kind": "prepare", "slot": execute["slot"], "text": statement}, execute]

    @staticmethod
    def _without_clock(step: Step) -> Step:
        """A client's clock would be ordered differently against each server's clock."""
        return {name: value for name, value in step.items() if (name, value) != ("timestamp", "now")}

    def _sweep(self, table: Table) -> Step:
        """Every cell, with its timestamp and TTL where both servers must agree on them."""
        selectors = [column.cql for column in table.columns]
        for column in table.values:
            if table.mode == "counter" or (column.type.is_multi_cell and self._release == "4.1"):
                continue
            selectors.append(f"ttl({column.cql})")
            if table.mode == "timed":
                selectors.append(f"writetime({column.cql})")
        return query(f"SELECT {', '.join(selectors)} FROM {self._name(table)}", page_size=7, reads=True)

    @staticmethod
    def _name(table: Table) -> str:
        return f"{KEYSPACE}.{name_of(table.name)}"

    def _slot(self) -> str:
        self._slots += 1
        return f"s{self._slots}"


@pytest.mark.parametrize("side", ["source", "target"])
def test_random_statements(request: pytest.FixtureRequest, side: str) -> None:
    cluster = request.getfixturevalue(side)
    with comparison(cluster, version=5) as both:
        for step in Statements(Random(f"{SEED} {side}"), cluster.version[:3]).all(STATEMENTS):
            both.run(step)
    assert both.counts["not modelled"] < 0.1 * both.counts["answered"]


@pytest.mark.parametrize("side", ["source", "target"])
def test_views_options_and_dropped_columns(request: pytest.FixtureRequest, side: str) -> None:
    with comparison(request.getfixturevalue(side), version=4) as both:
        for text in re.split(r"\n(?! )", SCRIPT.strip().replace("$", KEYSPACE)) + SCHEMA_READS:
            both.run(query(text, loose={"5": "near"} if "ttl(" in text else {}))
    assert both.counts["not modelled"] == 0
