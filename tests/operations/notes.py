"""Rows that a test writes at a chosen moment, beside the applications' own traffic."""

import uuid

OWNER = uuid.UUID(int=1)
READ = f"SELECT id FROM {{table}} WHERE system_domain_id = {OWNER}"


def insert(number: int) -> str:
    return f"INSERT INTO {{table}} (system_domain_id, id, a) VALUES ({OWNER}, {number}, 1)"


def delete(number: int) -> str:
    return f"DELETE FROM {{table}} WHERE system_domain_id = {OWNER} AND id = {number}"


def read(application) -> list[int]:
    return [row.id for row in application.session.execute(READ.format(table=application.table))]
