"""The recorders of bench/busy and its profile, with a node and a proxy that the test plays."""

import contextlib
import json
import os
import socketserver
import struct
import subprocess
import sys
import threading
import time
from dataclasses import asdict
from pathlib import Path
from types import SimpleNamespace

import pytest

ROOT = Path(__file__).resolve().parents[2]
PATHS = [str(ROOT / folder) for folder in ("bench", "tests/integration", "tests/faults", "tests/differential", "tests")]
sys.path[:0] = PATHS
from busy_profile import LOG, TRACE, profile, requests_in  # noqa: E402
from machine_watch import MachineWatch, direct_read, latencies, synced_write  # noqa: E402
from proxy_watch import ProxyWatch  # noqa: E402
from scylla_shim import wire  # noqa: E402
from timeout_relay import HEADER, NODE_PORT, PORT, timeout_relay  # noqa: E402

HOST = "127.0.76.1"


class Node(socketserver.StreamRequestHandler):
    """Has no rows."""

    def handle(self):
        results = {wire.PREPARE: struct.pack(">i", wire.PREPARED) + wire.short_bytes(b"id") + bytes(12)}
        while header := self.rfile.read(HEADER.size):
            _, _, stream, opcode, length = HEADER.unpack(header)
            self.rfile.read(length)
            body = results.get(opcode, struct.pack(">iiii", wire.ROWS, wire.NO_METADATA, 1, 0))
            answer = (wire.READY, b"") if opcode == wire.STARTUP else (wire.RESULT, body)
            self.wfile.write(wire.frame(0x84, 0, stream, *answer))


class NodeServer(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


@contextlib.contextmanager
def node():
    with NodeServer((HOST, NODE_PORT), Node) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield
        finally:
            server.shutdown()


def test_the_relay_traces_answered_and_injected_requests(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join(PATHS))
    with node(), timeout_relay("busy", [HOST], tmp_path / TRACE) as relay:
        read = direct_read(f"{HOST}:{PORT}")
        assert read()
        relay.set(1, 0)
        assert not read()
        assert relay.take() == {"read response_lost": 1}
    start, prepare, answered, injected = requests_in(tmp_path / TRACE)
    assert (start.label, prepare.label) == ("STARTUP", "PREPARE")
    assert answered.label.startswith("SELECT FROM busy.items WHERE")
    assert (answered.host, answered.level, answered.outcome) == (HOST, 6, "ok")
    assert injected.outcome == "injected response_lost"
    assert injected.seconds >= 2


def test_latencies_leave_failures_out():
    seconds = [None, *(number / 1000 for number in range(200, 0, -1))]
    assert latencies(seconds) == {"answered": 200, "failed": 1, "p50_ms": 100, "p99_ms": 198, "max_ms": 200}
    assert latencies([None]) == {"answered": 0, "failed": 1}


def test_the_machine_watch_outlives_a_node(tmp_path):
    with subprocess.Popen(["true"]) as ended, node():
        read = direct_read(f"{HOST}:{NODE_PORT}")  # It connects at its first attempt.
    tried = threading.Barrier(3, timeout=30)

    def once(probe):
        waits = [tried.wait]
        return lambda: (waits and waits.pop()(), probe())[1]

    probes = {"source": once(read), "disk": once(synced_write(tmp_path / "synced"))}
    watch = MachineWatch(lambda: {"source": [ended.pid], "bench": [os.getpid()]}, probes)
    with watch.running():
        until = time.process_time() + 0.05
        while time.process_time() < until:
            pass
        tried.wait()
    figures = watch.take()
    assert figures["cpu_percent"].keys() == {"bench"}
    assert 0 < figures["cpu_percent"]["bench"] <= 100
    assert figures["direct"]["source"]["answered"] == 0 < figures["direct"]["source"]["failed"]
    assert figures["direct"]["disk"]["failed"] == 0 < figures["direct"]["disk"]["answered"]


def metrics(held, longest, oldest):
    values = {
        "requests_held_total": held,
        "requests_held_for_rows_total": 0,
        "longest_hold_seconds": longest,
        'hold_seconds_bucket{le="+Inf"}': held,
        "journal_oldest_owed_seconds": oldest,
        "journal_owed": 2,
        'migration_at_risk{migration="busy"}': 1,
        'migration_at_risk_listed{migration="busy"}': 5,
        "memory_used_bytes": 3 << 20,
    }
    return 200, "".join(f"penumbra_{name} {value}\n" for name, value in values.items())


def test_the_profile_shows_what_happened_during_both_records(tmp_path):
    answers = [metrics(0, 0, 0), metrics(4, 0.3, 60)]
    watch = ProxyWatch(SimpleNamespace(pid=os.getpid(), http=lambda *_: answers.pop(0)))
    assert watch.take().longest_hold == {}
    stage = json.loads(json.dumps(asdict(watch.take()) | {"cpu_percent": {}, "direct": {}}))
    assert (stage["longest_hold_ms"], stage["longest_hold"]["held"], stage["most_budget_mib"]) == (300, 4, 3)
    assert stage["oldest_pending"]["at_risk"] == 1
    assert 0 < stage["least_anonymous_mib"] < stage["least_resident_mib"] == stage["most_resident_mib"]

    end = stage["longest_hold"]["to"]
    assert stage["oldest_pending"]["from"] == pytest.approx(end - 60, abs=0.01)
    requests = {"too_early": (70, 1), "slow": (50, 1), "usual": (50, 0.01), "in_hold": (0.1, 0.01)}
    lines = [f"{end - ago}\t{seconds}\t{HOST}\t9\t6\tok\t{label}\n" for label, (ago, seconds) in requests.items()]
    (tmp_path / TRACE).write_text("".join(lines) + "half a li")
    stamp = time.strftime("%Y-%m-%dT%H:%M:%S.000000Z", time.gmtime(end - 40))
    (tmp_path / LOG).write_text(f"a line without a time\n{stamp} W proxy: logged\n")
    shown = [line.split()[-1] for line in profile(stage, tmp_path) if not line.endswith("}")]
    assert shown == ["in_hold", "slow", "logged"]
