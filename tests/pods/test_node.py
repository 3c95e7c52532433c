"""The node is cut off from the machine. tests/pods/run compares the machine before and after."""

from __future__ import annotations

import json
import os
import subprocess

import pytest


def test_no_link_and_no_route_leads_out() -> None:
    links = json.loads(subprocess.check_output(["ip", "-json", "-details", "link"]))
    assert {link["ifname"] for link in links if link.get("linkinfo", {}).get("info_kind") != "veth"
            and "UP" in link["flags"]} <= {"lo", "node", "pods"}
    routes = json.loads(subprocess.check_output(["ip", "-json", "route"]))
    assert {route["dst"] for route in routes} <= {"10.96.0.0/16", "10.200.0.0/24", "10.244.0.0/24"}


@pytest.mark.parametrize("folder", ["/proc/sys/vm", "/proc/sys/kernel", "/proc/sys/fs", "/sys/module"])
def test_the_machines_settings_are_read_only(folder: str) -> None:
    assert os.statvfs(folder).f_flag & os.ST_RDONLY
