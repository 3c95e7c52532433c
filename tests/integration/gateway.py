"""nginx in front of a cluster: a port for each node, a load balancer, and what Astra puts before its nodes."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import socket
import subprocess
import zipfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from authority import Authority
from support import NET, eventually

ADDRESS = f"{NET}.120"
NAME = "localhost"  # the only name in the gateway's certificate
STREAM_MODULE = "/usr/lib/nginx/modules/ngx_stream_module.so"


@dataclass(frozen=True)
class Gateway:
    ports: dict[str, int]  # of ADDRESS, by host id
    balancer: str
    bundle: Path
    announced: Path        # a log with the server name of each TLS connection that has ended

    def route_to(self, host_id: str) -> str:
        return f"{ADDRESS}:{self.ports[host_id]}"


def _free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def _write_bundle(path: Path, authority: Authority, metadata_port: int) -> None:
    certificate, key = authority.issue("client")
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as bundle:
        bundle.writestr("config.json", json.dumps({"host": NAME, "port": metadata_port}))
        for name, file in (("ca.crt", authority.ca), ("cert", certificate), ("key", key)):
            bundle.write(file, name)


@contextlib.contextmanager
def nginx(home: Path, nodes: dict[str, str], first_port: int = 9101) -> Iterator[Gateway]:
    """`nodes` has the HOST:PORT at which each host id listens. The metadata service names only the first."""
    authority = Authority(home / "authority", "The gateway's authority")
    certificate, key = authority.issue("gateway", f"DNS:{NAME}")
    sni_port, metadata_port = _free_ports(2)
    gateway = Gateway({host_id: first_port + 1 + at for at, host_id in enumerate(nodes)}, f"{ADDRESS}:{first_port}",
                      home / "secure-connect.zip", home / "announced.log")
    _write_bundle(gateway.bundle, authority, metadata_port)
    metadata = json.dumps({"version": 1, "contact_info": {
        "type": "sni_proxy", "local_dc": "datacenter1", "contact_points": list(nodes)[:1],
        "sni_proxy_address": f"{NAME}:{sni_port}"}})
    tls = (f"ssl_certificate {certificate}; ssl_certificate_key {key}; "
           f"ssl_client_certificate {authority.ca}; ssl_verify_client on;")
    by_port = " ".join(f"server {{ listen {gateway.route_to(one)}; proxy_pass {at}; }}" for one, at in nodes.items())
    temporary = " ".join(f"{kind}_temp_path {home};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (home / "nginx.conf").write_text(f"""\
load_module {STREAM_MODULE};
daemon off;
master_process off;
{"user root;" if os.geteuid() == 0 else ""}
pid {home}/nginx.pid;
error_log {home}/nginx.log warn;
events {{}}
stream {{
    proxy_timeout 1h;
    {by_port}
    upstream any {{ {" ".join(f"server {at} max_fails=0;" for at in nodes.values())} }}
    server {{ listen {gateway.balancer}; proxy_pass any; }}
    map_hash_bucket_size 128;
    map $ssl_server_name $node {{ {" ".join(f"{one} {at};" for one, at in nodes.items())} }}
    log_format name $ssl_server_name;
    server {{ listen 127.0.0.1:{sni_port} ssl; {tls} proxy_pass $node; access_log {gateway.announced} name; }}
}}
http {{
    access_log off;
    {temporary}
    server {{ listen 127.0.0.1:{metadata_port} ssl; {tls} location = /metadata {{ return 200 '{metadata}'; }} }}
}}
""")
    program = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
    assert program, "nginx is missing: run tools/setup tests"
    process = subprocess.Popen([program, "-e", "stderr", "-p", home, "-c", home / "nginx.conf"],
                               stdin=subprocess.DEVNULL)
    try:
        eventually(lambda: process.poll() is not None or _is_listening(metadata_port), "nginx listens")
        assert process.poll() is None, f"nginx ended: see {home}/nginx.log"
        yield gateway
    finally:
        process.terminate()
        process.wait(10)
