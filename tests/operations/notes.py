"""Rows that a test writes at a chosen moment, beside the applications' own traffic."""

import uuid

OWNER = uuid.UUID(int=1)
READ = f"SELECT id FROM {{table}} WHERE system_domain_id = {OWNER}"


def insert(number: int) -> str:
    return f"INSERT INTO {{table}} (system_domain_id, id, a) VALUES ({OWNER}, {number}, 1)"


def delete(number: int) -> str:
    return f"DELETE FROM {{table}} WHERE system_domain_id = {OWNER} AND id = {number}"


def tag(number: int, name: str, ttl: int = 0, timestamp: int | None = None) -> str:
    using = f"USING TTL {ttl}" + (f" AND TIMESTAMP {timestamp}" if timestamp else "")
    row = f"system_domain_id = {OWNER} AND id = {number}"
    return f"UPDATE {{table}} {using} SET tags = tags + {{{{'{name}'}}}} WHERE {row}"


def read(application) -> list[int]:
    return [row.id for row in application.session.execute(READ.format(table=application.table))]
