"""``make bench-router``: the Ingress router beside nginx as a proxy, in front of the same server.

``python -m bench.router [--seconds 10] [--rounds 3] [--nginx PATH]``: needs ``wrk`` and ``run_nginx`` (Debian: ``wrk``
and ``nginx-light``). A second nginx is the server behind both; it answers with the path of the request. Each proxy has
one process and keeps its connections to the server. They are measured in turn. The CPU time of each proxy tells what a
request costs, whatever else the machine does. Results are in ``bench/results/router.json``.
"""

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

from orchestrator.bench.machine import describe_machine
from orchestrator.cli.bench.options import parse_count
from orchestrator.client.client import Client
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import ENDPOINTSLICES, INGRESSES, SERVICES
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.daemon.datadir import read_record

RESULT = Path(__file__).parents[1] / "results" / "router.json"
PODIUM = (sys.executable, "-m", "orchestrator.cli.main")
CONNECTIONS = 32
PIPELINED = 100
"""Requests that are sent at once on one connection, to see whether the responses come in their order."""
TIMEOUT_SECONDS = 30.0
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
ECHO_ACTION = "default_type text/plain; return 200 $request_uri;"
PROXY_ACTION = 'proxy_pass http://server; proxy_http_version 1.1; proxy_set_header Connection "";'


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench.router", description=__doc__)
    parser.add_argument("--seconds", type=parse_count, default=10)
    parser.add_argument("--rounds", type=parse_count, default=3)
    parser.add_argument("--nginx", default="nginx")
    options = parser.parse_args()
    backend_port, port = find_free_port(), find_free_port()
    rounds: list[dict[str, Any]] = []
    with (
        tempfile.TemporaryDirectory() as folder,
        run_nginx(options.nginx, Path(folder), backend_port, backend_port, ECHO_ACTION),
        run_nginx(options.nginx, Path(folder), port, backend_port, PROXY_ACTION) as proxy,
        run_podium(Path(folder) / "podium", backend_port) as (address, pid),
    ):
        proxies = {"podium": (address, pid), "nginx": (f"127.0.0.1:{port}", proxy)}
        for proxy_address, _ in proxies.values():
            check_response_order(proxy_address)
        for _ in range(options.rounds):
            rounds.append({name: measure_proxy(*target, options.seconds) for name, target in proxies.items()})
    best = {
        name: max((round_results[name] for round_results in rounds), key=lambda result: result["per_second"])
        for name in proxies
    }
    cost = {name: min(round_results[name]["cpu_us"] for round_results in rounds) for name in proxies}
    ratio = {
        "requests": round(best["podium"]["per_second"] / best["nginx"]["per_second"], 3),
        "cpu": round(cost["podium"] / cost["nginx"], 1),
    }
    RESULT.write_text(json.dumps({"machine": describe_machine(), "ratio": ratio, "rounds": rounds}, indent=1) + "\n")
    for name in proxies:
        print(name, *(f"{key} {value}" for key, value in best[name].items()), f"lowest cpu_us {cost[name]}")
    print("podium / nginx", ratio)
    return 0


@contextmanager
def run_nginx(program: str, folder: Path, port: int, backend_port: int, action: str) -> Iterator[int]:
    """Run nginx, and yield the process id of its worker."""
    config = folder / f"{port}.conf"
    values = {"folder": folder, "port": port, "behind": backend_port, "action": action, "connections": CONNECTIONS}
    config.write_text(NGINX.format(**values))
    with subprocess.Popen([program, "-c", str(config), "-e", str(folder / "errors")]) as process:
        try:
            connect_when_listening(("127.0.0.1", port))
            yield int(Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()[0])
        finally:
            process.terminate()


@contextmanager
def run_podium(folder: Path, backend_port: int) -> Iterator[tuple[str, int]]:
    """Run Podium, and yield the address of its router and the process id of the daemon."""
    data_dir_flags = ("--data-dir", str(folder))
    folder.mkdir(parents=True, exist_ok=True)
    config_file = folder / "podium.yaml"
    config_file.write_text("runtime: process\ningressAllowedNetworks: [127.0.0.1/32]\n")
    subprocess.run(
        [*PODIUM, "up", "--detach", "--config", str(config_file), "--listen", "127.0.0.1:0", *data_dir_flags],
        check=True,
        stdout=subprocess.DEVNULL,
    )
    try:
        record = read_record(folder)
        assert record is not None
        yield asyncio.run(create_ingress(folder / "kubeconfig", backend_port)), record.pid
    finally:
        subprocess.run([*PODIUM, "down", *data_dir_flags], check=True, stdout=subprocess.DEVNULL)


async def create_ingress(kubeconfig: Path, backend_port: int) -> str:
    """Create an Ingress that leads to the port ``backend_port`` of this machine. Returns the address of the router."""
    transport = HttpTransport(load_kubeconfig(kubeconfig))
    client = Client(transport)
    meta = {"name": "web", "namespace": "default"}
    labelled = meta | {"labels": {"kubernetes.io/service-name": "web"}}
    slice_ = {
        "metadata": labelled,
        "addressType": "IPv4",
        "ports": [{"name": "", "port": backend_port}],
        "endpoints": [{"addresses": ["127.0.0.1"]}],
    }
    ingress = {"metadata": meta, "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}}
    try:
        await client.create(SERVICES, {"metadata": meta, "spec": {"ports": [{"port": 80}]}})
        await client.create(ENDPOINTSLICES, slice_)
        await client.create(INGRESSES, ingress)
        async with asyncio.timeout(TIMEOUT_SECONDS):
            while True:
                status = (await client.get(INGRESSES, "web", "default")).get("status") or {}
                if addresses := (status.get("loadBalancer") or {}).get("ingress"):
                    port = addresses[0].get("ports", [{"port": 80}])[0]["port"]
                    return f"{addresses[0]['ip']}:{port}"
                await asyncio.sleep(0.05)
    finally:
        await transport.close()


def connect_when_listening(address: tuple[str, int]) -> socket.socket:
    """A connection, as soon as somebody listens."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            return socket.create_connection(address, timeout=TIMEOUT_SECONDS)
        except ConnectionRefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.02)


def check_response_order(address: str) -> None:
    """Send many requests at once and check the order of the responses."""
    host, _, port = address.rpartition(":")
    wanted = [f"/request-{number:04}" for number in range(PIPELINED)]
    sent = "".join(f"GET {path} HTTP/1.1\r\nHost: bench\r\n\r\n" for path in wanted)
    received = b""
    with connect_when_listening((host, int(port))) as connection:
        connection.sendall(sent.encode())
        while received.count(b"/request-") < PIPELINED:
            data = connection.recv(65536)
            assert data, f"{address} closed the connection after {received.count(b'/request-')} answers"
            received += data
    assert re.findall(r"/request-\d{4}", received.decode()) == wanted, f"{address} answered in another order"


def measure_proxy(address: str, pid: int, seconds: int) -> dict[str, float]:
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
