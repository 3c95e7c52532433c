"""The at-risk list excuses its own keys and no others."""

from __future__ import annotations

import pytest
from judge.at_risk import AtRisk
from judge.codec import token
from judge.schema import TENANT, Table

TABLE = Table("k.t", (TENANT,), ("c",), {TENANT: "text", "c": "int"}, ("o'1", "o'2", "other"))
TOKEN = token(TABLE, ("o'2",))


@pytest.mark.parametrize(
    ("listed", "excused"),
    [
        (f"{TENANT}=o'1, c=1", {("o'1", 1)}),
        (f"{TENANT}='o''1'", {("o'1", 0), ("o'1", 1)}),
        (f"{TENANT}=other", set()),
        (f"tokens ({TOKEN - 1}, {TOKEN}]", {("o'2", 0), ("o'2", 1)}),
        (f"tokens ({TOKEN}, {TOKEN + 1}]", set()),
        ("", {("o'1", 0), ("o'1", 1), ("o'2", 0), ("o'2", 1)}),
    ],
)
def test_only_listed_keys_of_the_migration_are_excused(listed: str, excused: set) -> None:
    at_risk = AtRisk()
    at_risk.add(TABLE, listed, [("o'1",), ("o'2",)])
    keys = [(), *((tenant, c) for tenant in TABLE.tenants for c in (0, 1))]
    assert {key for key in keys if at_risk.covers(TABLE, key)} == excused


def test_an_unreadable_key_is_a_violation() -> None:
    with pytest.raises(AssertionError, match="unknown key"):
        AtRisk().add(TABLE, "0x6f2731", TABLE.partitions())
