"""Decodes rows and computes tokens."""

from __future__ import annotations

import json
import struct
import uuid
from typing import Any

from cassandra.murmur3 import murmur3
from differ.answers import Reader
from faults.client import encoded

from .schema import Key, Table


def decode(kind: str, raw: bytes | None) -> Any:
    if raw is None:
        return None
    if kind == "text":
        return raw.decode()
    if kind == "uuid":
        return uuid.UUID(bytes=raw)
    if "<" not in kind:
        return int.from_bytes(raw, signed=True)
    reader = Reader(raw)
    if kind.startswith("map"):
        return {decode("int", reader.bytes()): decode("int", reader.bytes()) for _ in range(reader.int())}
    return [decode("int", reader.bytes()) for _ in range(reader.int())]


def to_json(value: Any) -> str:
    return json.dumps(value, default=str)


def row_from_json(table: Table, raw: bytes) -> dict[str, Any]:
    row: dict[str, Any] = json.loads(raw)
    for column, value in row.items():
        if isinstance(value, dict):
            row[column] = {int(key): each for key, each in value.items()}
        elif value is not None and table.types[column] == "uuid":
            row[column] = uuid.UUID(value)
    return row


def token(table: Table, partition: Key) -> int:
    parts = [encoded(table.types[name], value) for name, value in zip(table.partition_key, partition, strict=True)]
    if len(parts) > 1:
        parts = [struct.pack(">H", len(part)) + part + b"\0" for part in parts]
    return int(murmur3(b"".join(parts)))
