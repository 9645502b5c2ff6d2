"""``make bench-router``: the Ingress router beside nginx as a proxy, in front of the same server.

``python -m bench.router [--seconds 10] [--rounds 3] [--nginx PATH]``: needs ``wrk`` and ``nginx`` (Debian: ``wrk`` and
``nginx-light``). A second nginx is the server behind both; it answers with the path of the request. Each proxy has one
process and keeps its connections to the server. They are asked in turn. The CPU time of each proxy tells what a request
costs, whatever else the machine does. Results are in ``bench/results/router.json``.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from orchestrator.cli.bench import describe_machine
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import ENDPOINTSLICES, INGRESSES, SERVICES
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.cluster.host.ports import free_port
from orchestrator.daemon.datadir import read_record

RESULT = Path(__file__).parents[1] / "results" / "router.json"
PODIUM = (sys.executable, "-m", "orchestrator.cli.main")
CONNECTIONS = 32
PIPELINED = 100
"""Requests that are sent at once on one connection, to see whether the answers come in their order."""
PATIENCE_SECONDS = 30.0
NGINX = """
worker_processes 1; daemon off; pid {folder}/{port}.pid; error_log {folder}/errors;
events {{ worker_connections 1024; }}
http {{
  access_log off; keepalive_requests 1000000000;
  client_body_temp_path {folder}/a; proxy_temp_path {folder}/b; fastcgi_temp_path {folder}/c;
  uwsgi_temp_path {folder}/d; scgi_temp_path {folder}/e;
  upstream server {{ server 127.0.0.1:{behind}; keepalive {connections}; keepalive_requests 1000000000; }}
  server {{ listen 127.0.0.1:{port}; location / {{ {action} }} }}
}}
"""
ANSWER = "default_type text/plain; return 200 $request_uri;"
PROXY = 'proxy_pass http://server; proxy_http_version 1.1; proxy_set_header Connection "";'


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench.router", description=__doc__)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--nginx", default="nginx")
    options = parser.parse_args()
    behind, port = free_port(), free_port()
    rounds: list[dict[str, Any]] = []
    with (
        tempfile.TemporaryDirectory() as folder,
        nginx(options.nginx, Path(folder), behind, behind, ANSWER),
        nginx(options.nginx, Path(folder), port, behind, PROXY) as proxy,
        podium(Path(folder) / "podium", behind) as (address, pid),
    ):
        others = {"podium": (address, pid), "nginx": (f"127.0.0.1:{port}", proxy)}
        for one, _ in others.values():
            check_order(one)
        for _ in range(options.rounds):
            rounds.append({name: asked(*other, options.seconds) for name, other in others.items()})
    best = {name: max((each[name] for each in rounds), key=lambda one: one["per_second"]) for name in others}
    cost = {name: min(each[name]["cpu_us"] for each in rounds) for name in others}
    ratio = {
        "requests": round(best["podium"]["per_second"] / best["nginx"]["per_second"], 3),
        "cpu": round(cost["podium"] / cost["nginx"], 1),
    }
    RESULT.write_text(json.dumps({"machine": describe_machine(), "ratio": ratio, "rounds": rounds}, indent=1) + "\n")
    for name in others:
        print(name, *(f"{key} {value}" for key, value in best[name].items()), f"lowest cpu_us {cost[name]}")
    print("podium / nginx", ratio)
    return 0


@contextmanager
def nginx(program: str, folder: Path, port: int, behind: int, action: str) -> Iterator[int]:
    """The process that answers."""
    config = folder / f"{port}.conf"
    values = {"folder": folder, "port": port, "behind": behind, "action": action, "connections": CONNECTIONS}
    config.write_text(NGINX.format(**values))
    with subprocess.Popen([program, "-c", str(config), "-e", str(folder / "errors")]) as process:
        try:
            reach(("127.0.0.1", port))
            yield int(Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()[0])
        finally:
            process.terminate()


@contextmanager
def podium(folder: Path, behind: int) -> Iterator[tuple[str, int]]:
    """The address of its router, and the daemon's process."""
    place = ("--data-dir", str(folder))
    subprocess.run(
        [*PODIUM, "up", "--detach", "--runtime", "process", "--listen", "127.0.0.1:0", *place],
        check=True,
        stdout=subprocess.DEVNULL,
    )
    try:
        record = read_record(folder)
        assert record is not None
        yield asyncio.run(serve(folder / "kubeconfig", behind)), record.pid
    finally:
        subprocess.run([*PODIUM, "down", *place], check=True, stdout=subprocess.DEVNULL)


async def serve(kubeconfig: Path, behind: int) -> str:
    """Create an Ingress that leads to the port ``behind`` of this machine. Returns the address of the router."""
    transport = HttpTransport(load_kubeconfig(kubeconfig))
    client = Client(transport)
    meta = {"name": "web", "namespace": "default"}
    labelled = meta | {"labels": {"kubernetes.io/service-name": "web"}}
    slice_ = {
        "metadata": labelled,
        "addressType": "IPv4",
        "ports": [{"name": "", "port": behind}],
        "endpoints": [{"addresses": ["127.0.0.1"]}],
    }
    ingress = {"metadata": meta, "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}}
    try:
        await client.create(SERVICES, {"metadata": meta, "spec": {"ports": [{"port": 80}]}})
        await client.create(ENDPOINTSLICES, slice_)
        await client.create(INGRESSES, ingress)
        async with asyncio.timeout(PATIENCE_SECONDS):
            while True:
                status = (await client.get(INGRESSES, "web", "default")).get("status") or {}
                if found := (status.get("loadBalancer") or {}).get("ingress"):
                    port = found[0].get("ports", [{"port": 80}])[0]["port"]
                    return f"{found[0]['ip']}:{port}"
                await asyncio.sleep(0.05)
    finally:
        await transport.close()


def reach(address: tuple[str, int]) -> socket.socket:
    """A connection, as soon as somebody listens."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            return socket.create_connection(address, timeout=PATIENCE_SECONDS)
        except ConnectionRefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.02)


def check_order(address: str) -> None:
    """Send many requests at once and compare the answers with their order."""
    host, _, port = address.rpartition(":")
    wanted = [f"/request-{number:04}" for number in range(PIPELINED)]
    sent = "".join(f"GET {path} HTTP/1.1\r\nHost: bench\r\n\r\n" for path in wanted)
    received = b""
    with reach((host, int(port))) as connection:
        connection.sendall(sent.encode())
        while received.count(b"/request-") < PIPELINED:
            data = connection.recv(65536)
            assert data, f"{address} closed the connection after {received.count(b'/request-')} answers"
            received += data
    assert re.findall(r"/request-\d{4}", received.decode()) == wanted, f"{address} answered in another order"


def asked(address: str, pid: int, seconds: int) -> dict[str, float]:
    """What ``wrk`` reports, and the CPU time of the process for each request. Raises if a request was lost."""
    before = cpu_seconds(pid)
    command = ["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds}s", "--latency", f"http://{address}/"]
    text = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    spent = cpu_seconds(pid) - before
    assert "Socket errors" not in text, text
    assert "Non-2xx" not in text, text
    count = re.search(r"(\d+) requests in", text)
    p99 = re.search(r"99%\s+([\d.]+)(us|ms|s)", text)
    assert count is not None
    assert p99 is not None
    unit = {"us": 0.001, "ms": 1.0, "s": 1000.0}[p99[2]]
    return {
        "per_second": round(int(count[1]) / seconds),
        "p99_ms": round(float(p99[1]) * unit, 2),
        "cpu_us": round(1e6 * spent / int(count[1]), 1),
    }


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


if __name__ == "__main__":
    raise SystemExit(main())
