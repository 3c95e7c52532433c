"""A client that sends no timestamps, and mixes plain and conditional writes of one row as fast as it can."""

from __future__ import annotations

from random import Random

from .schema import KEYSPACE
from .steps import Step

TABLE = "undated"
_NAME = f"{KEYSPACE}.{TABLE}"
_ROWS = 20
_PLAIN = ("INSERT INTO {t} (k, v) VALUES ({k}, {v})", "UPDATE {t} SET v = {v} WHERE k = {k}",
          "BEGIN UNLOGGED BATCH UPDATE {t} SET v = {v} WHERE k = {k} DELETE FROM {t} WHERE k = -1 APPLY BATCH")
_ON_A_ROW = ("UPDATE {t} SET v = {v} WHERE k = {k} IF EXISTS", "DELETE FROM {t} WHERE k = {k} IF EXISTS",
             "BEGIN BATCH UPDATE {t} SET v = {v} WHERE k = {k} IF EXISTS APPLY BATCH")


def creation() -> Step:
    return {"kind": "query", "text": f"CREATE TABLE {_NAME} (k int PRIMARY KEY, v int)", "ddl": True, "tables": [TABLE]}


def races(rng: Random, count: int) -> list[Step]:
    """Each race has a plain write, a conditional one that is applied, sometimes another plain one, and a read."""
    made: list[Step] = []
    for _ in range(count):
        key = rng.randrange(_ROWS)
        if rng.random() < 0.25:
            texts = ["DELETE FROM {t} WHERE k = {k}", "INSERT INTO {t} (k, v) VALUES ({k}, {v}) IF NOT EXISTS"]
        else:
            texts = [rng.choice(_PLAIN), rng.choice(_ON_A_ROW)]
        if rng.random() < 0.3:
            texts.append(rng.choice(_PLAIN))
        made += [{"kind": "query", "text": text.format(t=_NAME, k=key, v=rng.randrange(10**6)), "tables": [TABLE]}
                 for text in texts]
        read = f"SELECT v FROM {_NAME} WHERE k = {key}"
        made.append({"kind": "query", "text": read, "tables": [TABLE], "reads": True})
    return made
