"""What ScyllaDB 2026.2 does differently from 5.2. A rule names its recording, or its file in ScyllaDB's branch-2026.2.

The options that Cassandra lacks are kept in the table's comment there, so that they change the schema version.
"""

from __future__ import annotations

import copy
import json
import re
import struct
import time
from dataclasses import astuple, dataclass, field, replace

from . import ddl, wire
from .backend import Backend, Catalog
from .columns import TABLES
from .cql import Statement, Token, quoted
from .rate_limit import RateLimiter
from .row_ttl import expire_rows
from .wire import CONFIG_ERROR, INVALID, SERVER_ERROR, Column, Options, Refused, Rows, type_code

Cells = dict[str, bytes | None]
Extensions = dict[str, dict[str, str]]

VERSION = "2026.2.0"
# gms/feature_service.hh
FEATURES = {
    "CDC",
    "CDC_WITH_TABLETS",
    "COUNTERS_WITH_TABLETS",
    "CQL_ROW_TTL",
    "EMPTY_REPLICA_MUTATION_PAGES",
    "HOST_ID_BASED_HINTED_HANDOFF",
    "LWT",
    "LWT_WITH_TABLETS",
    "RACK_LIST_RF",
    "SSTABLE_COMPRESSION_DICTS",
    "TABLET_OPTIONS",
    "TABLETS",
    "TOMBSTONE_GC_OPTIONS",
    "VIEWS_WITH_TABLETS",
    "WORKLOAD_PRIORITIZATION",
    "WRITETIME_TTL_INDIVIDUAL_ELEMENT",
}
# cdc/cdc_options.hh, tombstone_gc_options.cc, db/per_partition_rate_limit_options.cc, ent/encryption/encryption.cc
_EXTENSION_DEFAULTS: Extensions = {
    "cdc": {"delta": "full", "postimage": "false", "preimage": "false", "ttl": "86400"},
    "tombstone_gc": {"propagation_delay_in_seconds": "3600"},
    "per_partition_rate_limit": {},
    "scylla_encryption_options": {},
}
# compaction/compaction_strategy.cc: validate_options_for_strategy_type
_REFUSED_COMPACTION = {"only_purge_repaired_tombstones", "provide_overlapping_tombstones", "log_all", "fanout_size"}
_MAX_WINDOWS = 50  # db/config.cc: twcs_max_window_count
_CDC_LEEWAY = 5_000_000  # microseconds; cdc/log.cc: a table's first streams begin that long before CDC is turned on
# service/client_state.cc: these require a GRANT. A table behind stands for each, so that Cassandra checks the right.
_STAND_INS = {
    "system.truncated": "system.paxos",
    "system.versions": "system.batches",
    "system.clients": "system_views.clients",
    "system.tablets": "system.transferred_ranges_v2",
}
_REPLICAS = b"\0\x20\0\x31\0\2" + type_code("uuid") + type_code("int")  # list<tuple<uuid, int>>
_MARK = " scylla:"
_TEN_DAYS, _TWENTY_YEARS = 864_000, 630_720_000
# connect/012, connect/049: the tables whose columns differ from those of 5.2
COLUMNS = {
    "system.local": {name: kind for name, kind in TABLES["system.local"].items() if name != "thrift_version"},
    "system_schema.keyspaces": {"keyspace_name": "text", "durable_writes": "boolean"}
    | dict.fromkeys(("next_replication", "replication", "replication_v2"), "map<text,text>"),
}
_RACK_LIST = re.compile(r"'([^']+)' : \[([^]]*)]")


@dataclass
class FixedSelect:
    """A table that Cassandra lacks. `text` is asked behind, with the same markers."""

    text: str
    columns: list[Column]
    rows: list[list[bytes | None]]

    def show(self, _rows: Rows, _addresses: dict[str, str]) -> Rows:
        shown = Rows(self.columns, len(self.columns), None, b"")
        shown.fill(self.rows)
        return shown


@dataclass
class _Own:
    """What ScyllaDB keeps of one table and Cassandra does not."""

    comment: str = ""
    extensions: Extensions = field(default_factory=dict)
    cdc_since: int = 0
    has_paxos: bool = False
    gc_grace_seconds: int | None = None  # None: the table was created behind, and Cassandra's value counts

    @staticmethod
    def read(stored: str) -> _Own:
        comment, _, rest = stored.partition(_MARK)
        return _Own(comment, *json.loads(rest)) if rest else _Own(comment)

    def option(self) -> str:
        stored = self.comment + _MARK + json.dumps(astuple(self)[1:])
        return "comment = '" + stored.replace("'", "''") + "'"

    def purge_options(self) -> list[str]:
        """Makes Cassandra purge as the mode says (tombstone_gc.cc). With one replica, `repair` is `immediate`."""
        mode = self.extensions.get("tombstone_gc", {}).get("mode", "timeout")
        # Cassandra refuses views of a table whose grace is 0.
        grace = {"timeout": self.gc_grace_seconds, "disabled": _TWENTY_YEARS}.get(mode, 1)
        return [] if grace is None else [f"gc_grace_seconds = {grace}"]

    @property
    def has_cdc(self) -> bool:
        return self.extensions.get("cdc", {}).get("enabled") == "true"


def _serialized(pairs: dict[str, str]) -> bytes:
    """serializer.hh: little-endian lengths."""
    texts = [text.encode() for pair in sorted(pairs.items()) for text in pair]
    return struct.pack("<i", len(pairs)) + b"".join(struct.pack("<i", len(text)) + text for text in texts)


def _object_name(tokens: list[Token], keyspace: str | None) -> tuple[str, str, int]:
    """The keyspace and name that a CREATE or ALTER is about, and the index of the token after them."""
    at = 2 + (3 if [token.word for token in tokens[2:4]] == ["if", "not"] else 0)
    if at + 2 < len(tokens) and tokens[at + 1].text == ".":
        return tokens[at].name, tokens[at + 2].name, at + 3
    return keyspace or "", tokens[at].name, at + 1


def _check_compaction(options: dict[str, list[Token]]) -> None:
    compaction = ddl.text_map(options.get("compaction", [])) or {}
    if refused := sorted(_REFUSED_COMPACTION & set(compaction)):
        raise Refused(CONFIG_ERROR, f"Invalid compaction strategy options {refused} for chosen strategy type")
    # cql3/statements/create_table_statement.cc: check_restricted_table_properties
    if compaction.get("class", "").endswith("TimeWindowCompactionStrategy") and "default_time_to_live" in options:
        unit = {"MINUTES": 60, "HOURS": 3600, "DAYS": 86400}[compaction.get("compaction_window_unit", "DAYS")]
        window = unit * int(compaction.get("compaction_window_size", "1"))
        if (count := int(options["default_time_to_live"][0].text) // window) > _MAX_WINDOWS:
            raise Refused(CONFIG_ERROR, f"{count} windows are more than allowed by twcs_max_window_count")


def _check_limits(options: dict[str, list[Token]]) -> None:
    """sstables/compressor.cc, cql3/statements/cf_prop_defs.cc"""
    compression = ddl.text_map(options.get("compression", [])) or {}
    if int(compression.get("chunk_length_in_kb", 4)) > 128:
        raise Refused(CONFIG_ERROR, "chunk_length_in_kb/chunk_length_kb must be 128 or less.")
    period = options.get("memtable_flush_period_in_ms")
    if period and 0 < int(period[0].text) < 60000:
        raise Refused(CONFIG_ERROR, "memtable_flush_period_in_ms must be 0 or greater than 60000")


async def _create_log(backend: Backend, keyspace: str, table: str) -> None:
    """cdc/log.cc: create_log_schema. It gets no rows here."""
    await backend.query(
        f"CREATE TABLE IF NOT EXISTS {quoted(keyspace)}.{quoted(table + '_scylla_cdc_log')} "
        '("cdc$stream_id" blob, "cdc$time" timeuuid, PRIMARY KEY ("cdc$stream_id", "cdc$time"))'
    )


class Profile2026:
    """One for each node."""

    def __init__(self, catalog: Catalog, disabled: frozenset[str], tablets_mode: str = "enabled") -> None:
        self._tablets_mode = tablets_mode
        self.features = FEATURES - disabled
        self._catalog = catalog
        self._tablets: set[str] = set()
        self._consistency: dict[str, str] = {}  # of strongly consistent keyspaces
        self._host_id = b""
        self._limiter = RateLimiter()
        self._rack_lists: dict[str, dict[str, list[str]]] = {}  # by keyspace and data centre
        self._vector_indexes: dict[tuple[str, str], tuple[str, int]] = {}  # by keyspace and name: table, start of CDC
        self._tables: dict[tuple[str, str], _Own] = {}
        self._seen_changes = -1

    async def _own(self, backend: Backend, keyspace: str, table: str) -> _Own:
        changes = self._catalog.changes
        if changes != self._seen_changes:
            self._tables, self._seen_changes = {}, changes
        if (own := self._tables.get((keyspace, table))) is None:
            answer = await backend.query(
                "SELECT comment FROM system_schema.tables WHERE keyspace_name = ? AND table_name = ?",
                Options(values=[keyspace.encode(), table.encode()]),
            )
            rows = Rows.read(answer.message).decoded() if answer.kind == wire.ROWS else []
            own = _Own.read((rows[0][0] or b"").decode() if rows else "")
            if changes == self._catalog.changes:
                self._tables[keyspace, table] = own
        return own

    async def schema_change(self, backend: Backend, statement: Statement, keyspace: str | None) -> str:
        """The statement for Cassandra."""
        if statement.verb == "create keyspace":
            return await self._create_keyspace(backend, statement)
        if statement.verb == "create custom" and "'vector_index'" in statement.text:
            return await self._create_vector_index(backend, statement, keyspace)
        if statement.verb == "create materialized":
            return await self._create_view(backend, statement, keyspace)
        if statement.verb == "drop index":
            self._vector_indexes.pop(_object_name(statement.tokens, keyspace)[:2], None)
        if statement.verb not in ("create table", "alter table"):
            return ddl.behind(statement)
        where, table, after = _object_name(statement.tokens, keyspace)
        creates, action = statement.verb == "create table", statement.tokens[after].word
        if not creates and action not in ("with", "ttl"):
            return ddl.behind(statement)
        own = _Own(gc_grace_seconds=_TEN_DAYS) if creates else copy.deepcopy(await self._own(backend, where, table))
        if creates:  # tombstone_gc.cc: get_default_tombstone_gc_mode
            own.extensions["tombstone_gc"] = {**_EXTENSION_DEFAULTS["tombstone_gc"], "mode": "repair"}
        if action == "ttl":  # cql3/statements/alter_table_statement.cc, alternator/ttl_tag.hh
            column = statement.tokens[after + 1]
            own.extensions["scylla_tags"] = {} if column.word == "null" else {"system:ttl_attribute": column.name}
            return f"ALTER TABLE {quoted(where)}.{quoted(table)} WITH {own.option()}"
        head, options = ddl.split_options(statement)
        _check_compaction(options)
        _check_limits(options)
        had_cdc = own.has_cdc
        for name in _EXTENSION_DEFAULTS.keys() & options.keys():
            own.extensions[name] = {**_EXTENSION_DEFAULTS[name], **(ddl.text_map(options.pop(name)) or {})}
        # cql3/statements/alter_table_statement.cc
        if "cdc" in own.extensions and not own.has_cdc and self._vector_index_since(where, table) is not None:
            raise Refused(INVALID, "Cannot disable CDC when Vector Search is enabled on the table.")
        if "comment" in options:
            own.comment = ddl.literal(options.pop("comment")[0])
        if grace := options.pop("gc_grace_seconds", None):
            own.gc_grace_seconds = int("".join(token.text for token in grace))
        if own.has_cdc and not had_cdc:
            own.cdc_since = int(time.time() * 1e6) - _CDC_LEEWAY
            await _create_log(backend, where, table)
        return f"{head} WITH " + " AND ".join([*ddl.table_options(options), *own.purge_options(), own.option()])

    async def expire_rows(self, backend: Backend) -> None:
        """One scan of each table with a per-row TTL."""
        tables = await backend.query("SELECT keyspace_name, table_name, comment FROM system_schema.tables")
        for row in Rows.read(tables.message).decoded() if tables.kind == wire.ROWS else []:
            keyspace, name, comment = ((cell or b"").decode() for cell in row)
            column = _Own.read(comment).extensions.get("scylla_tags", {}).get("system:ttl_attribute")
            if column and (table := await self._catalog.table(backend, keyspace, name)):
                await expire_rows(backend, table, column)

    async def _create_view(self, backend: Backend, statement: Statement, keyspace: str | None) -> str:
        """cql3/statements/create_view_statement.cc: a view with its table's partition key shares its tablets."""
        words = [token.word for token in statement.tokens]
        where, _, _ = _object_name(statement.tokens[1:], keyspace)
        base = await self._catalog.table(backend, *_object_name(statement.tokens[words.index("from") - 1 :], where)[:2])
        key = statement.tokens[words.index("primary") + 3 :]
        names = key[1 : [token.text for token in key].index(")") : 2] if key[0].text == "(" else key[:1]
        base_key = [column.name for column in base.of_kind("partition_key")] if base else []
        is_colocated = where in self._tablets and [token.name for token in names] == base_key
        head, options = ddl.split_options(statement)
        gc = ddl.text_map(options.pop("tombstone_gc", [])) or {"mode": "timeout" if is_colocated else "repair"}
        if is_colocated and gc["mode"] == "repair":
            raise Refused(INVALID, "The 'repair' mode for tombstone_gc is not allowed on co-located materialized view")
        comment = ddl.literal(options.pop("comment")[0]) if "comment" in options else ""
        options.pop("default_time_to_live", None)
        own = _Own(comment, {"tombstone_gc": _EXTENSION_DEFAULTS["tombstone_gc"] | gc})
        return f"{head} WITH " + " AND ".join([*ddl.table_options(options), own.option()])

    async def use_paxos(self, backend: Backend, keyspace: str, table: str) -> None:
        """service/storage_proxy.cc: with tablets, the first conditional write or serial read creates TABLE$paxos."""
        if keyspace in self._tablets and not (own := await self._own(backend, keyspace, table)).has_paxos:
            await backend.query(
                f"ALTER TABLE {quoted(keyspace)}.{quoted(table)} WITH {replace(own, has_paxos=True).option()}"
            )
            self._catalog.forget()

    async def check_read(self, backend: Backend, keyspace: str, statement: Statement, key: tuple[object, ...]) -> None:
        """`key` is empty unless markers name one partition."""
        if statement.scan and keyspace in self._consistency:  # cql3/statements/strong_consistency/select_statement.cc
            raise Refused(INVALID, "Strongly consistent queries can only target a single partition")
        if not key or keyspace.startswith("system"):
            return
        limits = (await self._own(backend, keyspace, statement.table)).extensions.get("per_partition_rate_limit", {})
        if "max_reads_per_second" in limits:
            self._limiter.count((keyspace, statement.table, key), int(limits["max_reads_per_second"]))

    def _vector_index_since(self, keyspace: str, table: str) -> int | None:
        indexes = self._vector_indexes.items()
        return min((since for (where, _), (on, since) in indexes if (where, on) == (keyspace, table)), default=None)

    async def _create_vector_index(self, backend: Backend, statement: Statement, keyspace: str | None) -> str:
        """index/vector_index.cc: validate. The index turns CDC on (cdc/log.cc: cdc_enabled). SAI stands for it."""
        on = [token.word for token in statement.tokens].index("on")
        where, table, _ = _object_name(statement.tokens[on - 1 :], keyspace)
        if where not in self._tablets:
            raise Refused(INVALID, "Vector index requires the base table's keyspace to use tablets.")
        if (await self._own(backend, where, table)).extensions.get("cdc", {}).get("enabled") == "false":
            raise Refused(INVALID, "Cannot create the vector index when CDC is explicitly disabled.")
        if "'index_version'" in statement.text:
            raise Refused(INVALID, "Unsupported option index_version for vector index")
        await _create_log(backend, where, table)
        self._vector_indexes[where, statement.tokens[on - 1].name] = (table, int(time.time() * 1e6) - _CDC_LEEWAY)
        return statement.text.replace("'vector_index'", "'StorageAttachedIndex'")

    async def _create_keyspace(self, backend: Backend, statement: Statement) -> str:
        """cql3/statements/ks_prop_defs.cc: as_ks_metadata gives every strategy tablets by default."""
        _, name, _ = _object_name(statement.tokens, None)
        head, options = ddl.split_options(statement)
        chosen = (ddl.text_map(options.pop("tablets", [])) or {}).get("enabled")
        has_tablets = chosen == "true" if chosen else self._tablets_mode != "disabled"
        self._consistency.pop(name, None)
        if (level := options.pop("consistency", None)) and ddl.literal(level[0]) != "eventual":
            self._consistency[name] = ddl.literal(level[0])
        replication = " ".join(token.text for token in options["replication"])
        if self._tablets_mode == "enforced" and not has_tablets:
            raise Refused(CONFIG_ERROR, "Cannot disable tablets for keyspace since tablets are enforced")
        if has_tablets and "SimpleStrategy" in replication:
            raise Refused(CONFIG_ERROR, "SimpleStrategy doesn't support tablet replication")
        # prepare_options, in the same file
        lists = {datacenter: re.findall("'([^']*)'", racks) for datacenter, racks in _RACK_LIST.findall(replication)}
        if lists and not has_tablets:
            raise Refused(CONFIG_ERROR, "Using rack list is not allowed because the keyspace is not using tablets")
        ((rack, host),) = Rows.read((await backend.query("SELECT rack, host_id FROM system.local")).message).decoded()
        self._host_id = host or b""
        if unknown := {one for racks in lists.values() for one in racks if one.encode() != rack}:
            raise Refused(CONFIG_ERROR, f"Unrecognized rack name '{unknown.pop()}'")
        self._rack_lists[name] = lists
        (self._tablets.add if has_tablets else self._tablets.discard)(name)
        text = " AND ".join(ddl.option_text(*option) for option in options.items())
        return f"{head} WITH " + _RACK_LIST.sub(lambda found: f"'{found[1]}': {len(lists[found[1]])}", text)

    async def check_timestamp(self, backend: Backend, keyspace: str, table: str, timestamp: int | None) -> None:
        """cdc/metadata.cc: get_tablet_stream_set and get_vnode_stream. A generation begins with the table's CDC."""
        own = await self._own(backend, keyspace, table)
        since = own.cdc_since if own.has_cdc else self._vector_index_since(keyspace, table)
        if timestamp is None or since is None or timestamp >= since:
            return
        if keyspace in self._tablets:
            raise Refused(SERVER_ERROR, f"cdc::metadata::get_stream: could not find any CDC streams for table {table}.")
        raise Refused(INVALID, f'cdc: attempted to get a stream "from the past" ({timestamp}).')

    def system_select(self, statement: Statement, keyspace: str) -> FixedSelect | None:
        """db/virtual_tables.cc, db/system_keyspace.cc and db/schema_tables.cc, as far as Penumbra reads them."""
        name = f"{keyspace}.{statement.table}"

        def fixed(text: str, columns: dict[str, str], rows: list[list[bytes | None]]) -> FixedSelect:
            shown = [Column(keyspace, statement.table, column, type_code(kind)) for column, kind in columns.items()]
            return FixedSelect(text, shown, rows)

        if name == "system.versions":
            return fixed(f"SELECT id FROM {_STAND_INS[name]} LIMIT 1", {"version": "text"}, [[VERSION.encode()]])
        if name == "system.config":
            # Penumbra asks for the value of tablets_mode_for_new_keyspaces, or for all names with their values.
            mode = json.dumps(self._tablets_mode).encode()
            row = {"name": b"tablets_mode_for_new_keyspaces", "value": mode}
            wanted = [selector[0].name for selector in statement.selectors if selector[0].name in row] or list(row)
            return fixed("SELECT key FROM system.local", dict.fromkeys(wanted, "text"), [[row[one] for one in wanted]])
        if name == "system.truncated":
            if len(statement.selectors) > 1:  # Penumbra asks for all tables.
                columns = {"table_uuid": "uuid", "truncated_at": "timestamp"}
                return fixed(f"SELECT cf_id FROM {_STAND_INS[name]} LIMIT 1", columns, [])
            text = f"SELECT cf_id FROM {_STAND_INS[name]} WHERE cf_id = ? LIMIT 1 ALLOW FILTERING"
            return fixed(text, {"truncated_at": "timestamp"}, [])
        if name == "system.tablets":  # replica/tablets.cc. Each table has one tablet here.
            text = "SELECT cf_id FROM system.paxos WHERE cf_id = ? AND token(row_key) >= ? LIMIT 1 ALLOW FILTERING"
            replicas = struct.pack(">i", 1) + wire.value(wire.value(self._host_id) + wire.value(struct.pack(">i", 0)))
            tablets = fixed(text, {"last_token": "bigint"}, [[struct.pack(">q", 2**63 - 1), replicas]])
            tablets.columns.append(Column(keyspace, statement.table, "replicas", _REPLICAS))
            return tablets
        if name == "system_schema.scylla_keyspaces":
            rows: list[list[bytes | None]] = [
                [one.encode(), struct.pack(">i", 0), self._consistency.get(one, "").encode() or None]
                for one in sorted(self._tablets)
            ]
            columns = {"keyspace_name": "text", "initial_tablets": "int", "consistency": "text"}
            return fixed("SELECT key FROM system.local", columns, rows)
        return None

    def show_row(self, table: str, cells: Cells) -> list[Cells]:
        """Edits a row of a system table that Cassandra has, and returns the rows that stand for it."""
        if "supported_features" in cells:
            cells["supported_features"] = ",".join(sorted(self.features)).encode()
        keyspace = (cells.get("keyspace_name") or b"").decode()
        if "replication_v2" in cells and (lists := self._rack_lists.get(keyspace)):
            # cql3/statements/property_definitions.cc: to_flattened_map
            flat = {f"{center}:{i}": rack for center, racks in lists.items() for i, rack in enumerate(racks)}
            cells["replication_v2"] = wire.text_map(flat | {"class": "NetworkTopologyStrategy"})
        if (keyspace, (cells.get("index_name") or b"").decode()) in self._vector_indexes and "options" in cells:
            own_options = {"class_name": "vector_index", "index_version": "1"}
            cells["options"] = wire.text_map(wire.read_text_map(cells["options"] or b"") | own_options)
        if table in ("system_schema.tables", "system_schema.views") and "comment" in cells:
            own = _Own.read((cells["comment"] or b"").decode())
            cells["comment"] = own.comment.encode()
            if "gc_grace_seconds" in cells and own.gc_grace_seconds is not None:
                cells["gc_grace_seconds"] = struct.pack(">i", own.gc_grace_seconds)
            if "extensions" in cells:
                pairs = [(name.encode(), _serialized(own.extensions[name])) for name in sorted(own.extensions)]
                cells["extensions"] = struct.pack(">i", len(pairs)) + b"".join(
                    wire.value(part) for pair in pairs for part in pair
                )
            if own.has_paxos and (name := cells.get("table_name")):
                return [cells, cells | {"table_name": name + b"$paxos", "id": bytes(16), "extensions": bytes(4)}]
        return [cells]


def with_stand_ins(statement: Statement) -> str:
    """A GRANT, a REVOKE or a read of system.clients for Cassandra."""
    names = _STAND_INS if statement.verb in ("grant", "revoke") else {"system.clients": _STAND_INS["system.clients"]}
    return re.sub(r"\bsystem\.\w+", lambda found: names.get(found.group(), found.group()), statement.text)


def show_permissions(message: bytes) -> bytes:
    """The answer to LIST PERMISSIONS, with ScyllaDB's tables."""
    names: dict[bytes | None, bytes] = {f"<table {b}>".encode(): f"<table {a}>".encode() for a, b in _STAND_INS.items()}
    rows = Rows.read(message)
    rows.fill([[names.get(cell, cell) for cell in row] for row in rows.decoded()])
    return rows.write()
