"""Process pods of an ordinary user under a 100 Hz timer: ``python -m bench.process_network [--connections 1000]``.

Prints the time and the CPU time of a pod's start with and without pasta, and the failed connections of six programs
with pasta. Needs root, pasta, nginx, Redis, PostgreSQL, Node.js, Go and a C compiler.
"""

import argparse
import os
import shlex
import shutil
import statistics
import subprocess
import time
from pathlib import Path
from typing import Any

from tests.e2e.process_machine import UP, build_pod, build_service, start_process_machine

MANY_PODS = 40
PRELOAD = """
#include <signal.h>
#include <time.h>
static void ignore(int number) {}
static void start(void) {
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN + 9};
    struct itimerspec period = {{0, 10000000}, {0, 10000000}};
    timer_t timer;
    timer_create(CLOCK_MONOTONIC, &event, &timer);
    timer_settime(timer, 0, &period, 0);
}
int pthread_atfork(void (*)(void), void (*)(void), void (*)(void));
__attribute__((constructor)) static void install(void) {
    sigaction(SIGRTMIN + 9, &(struct sigaction){.sa_handler = ignore}, 0);
    start();
    pthread_atfork(0, 0, start);
}
"""
"""Interrupts each process 100 times a second, without ``SA_RESTART``."""
NGINX = """
daemon off; pid /tmp/pid; error_log stderr; events {}
http { access_log off; client_body_temp_path /tmp; proxy_temp_path /tmp; fastcgi_temp_path /tmp; uwsgi_temp_path /tmp;
  scgi_temp_path /tmp; server { listen 80; location / { proxy_pass http://127.0.0.1:81; } } }
"""
NODE = """
http.createServer((_, out) => http.get("http://localhost:82", {agent: false}, got => {
  out.statusCode = got.statusCode; got.pipe(out) }).on("error", () => { out.statusCode = 502; out.end() })).listen(81)
"""
GO = """
package main
import ("net"; "net/http"; "io")
import "C"
func main() {
    http.ListenAndServe(":82", http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
        redis, err := net.Dial("tcp", "localhost:6379")
        if err != nil { out.WriteHeader(502); return }
        defer redis.Close()
        redis.Write([]byte("PING\\r\\n"))
        io.CopyN(out, redis, 5)
    }))
}
"""
CLIENT = """
import socket, struct, sys, time, urllib.request
def fetch(host):
    return urllib.request.urlopen(f"http://{host}").read() == b"+PONG"
def log_in():
    with socket.create_connection(("db", 5432)) as db:
        db.sendall(struct.pack("!II", 23, 3 << 16) + b"user\\0postgres\\0\\0")
        return db.recv(1) == b"R"
def is_refused():
    return socket.socket().connect_ex(("127.0.0.1", 9)) == 111
checks = {"nginx, Node.js, Go, Redis": lambda: fetch("web"), "PostgreSQL": log_in, "closed port": is_refused}
for name, check in checks.items():
    count, failures, start = int(sys.argv[1]), 0, time.monotonic()
    for _ in range(count):
        try: failures += not check()
        except OSError: failures += 1
    print(f"{name}: {failures} of {count} failed, {(time.monotonic() - start) / count * 1000:.1f} ms each")
"""


def measure_starts(machine: Any) -> float:
    """The median seconds from ``podium apply`` until ``podium wait`` reports a ready pod."""
    seconds = []
    for number in range(5):
        start = time.monotonic()
        machine.start_pod(f"idle{number}", "exec sleep 600")
        seconds.append(time.monotonic() - start)
    return statistics.median(seconds)


def measure_cpu_time(machine: Any) -> float:
    """The CPU seconds that the daemon and its helpers need for one of many pods that start together."""
    before = read_cpu_time(machine)
    machine.apply(*(build_pod(f"many{number}", "exec sleep 600") for number in range(MANY_PODS)))
    machine.run("podium wait pods --all --for condition=Ready --timeout 3m")
    return (read_cpu_time(machine) - before) / MANY_PODS


def read_cpu_time(machine: Any) -> float:
    """The seconds of the machine's running processes, and of the children for which they have waited."""
    lines = machine.run("cat /proc/[0-9]*/stat 2>/dev/null || true").splitlines()
    ticks = sum(int(field) for line in lines for field in line.rpartition(")")[2].split()[11:15])
    return ticks / os.sysconf("SC_CLK_TCK")


def build_programs(folder: Path) -> None:
    folder.mkdir()
    for name, text in {"timer.c": PRELOAD, "server.go": GO, "nginx.conf": NGINX, "client.py": CLIENT}.items():
        (folder / name).write_text(text)
    subprocess.run(["cc", "-shared", "-fPIC", "timer.c", "-o", "timer.so"], cwd=folder, check=True)
    subprocess.run(["go", "build", "server.go"], cwd=folder, check=True)


def count_failures(machine: Any, connections: int) -> str:
    build_programs(folder := machine.user.home / "programs")
    timed, postgres = "exec env LD_PRELOAD=/programs/timer.so", max(Path("/usr/lib/postgresql").glob("*/bin"))
    web = ("/usr/sbin/nginx -e stderr -c /programs/nginx.conf", f"{shutil.which('node')} -e {shlex.quote(NODE)}")
    web_scripts = [f"{timed} {command}" for command in (*web, "/programs/server", "redis-server --save ''")]
    database = f"""{postgres}/initdb -N -U postgres db && echo host all all all trust >>db/pg_hba.conf
    {timed} {postgres}/postgres -D db -h '*' -k /tmp"""
    pods = [build_pod(name, *web_scripts) for name in ("web1", "web2")]
    pods += [build_pod("db", database), build_pod("client", "exec sleep 3600")]
    for pod in pods:
        pod["spec"]["volumes"] = [{"name": "programs", "hostPath": {"path": str(folder)}}]
        for container in pod["spec"]["containers"]:
            container["volumeMounts"] = [{"name": "programs", "mountPath": "/programs"}]
    for container, port in zip(pods[0]["spec"]["containers"], (80, 81, 82, 6379), strict=True):
        container["readinessProbe"] = {"tcpSocket": {"port": port}, "periodSeconds": 1}
    pods[1]["spec"] = pods[0]["spec"]
    pods[2]["spec"]["containers"][0]["readinessProbe"] = {"tcpSocket": {"port": 5432}, "periodSeconds": 1}
    machine.apply(*pods, build_service("web", 80, 80), build_service("db", 5432, 5432))
    machine.run("podium wait pods --all --for condition=Ready --timeout 1m || ! podium why")
    script = f"sleep 2; {timed} /usr/bin/python3 /programs/client.py {connections}"
    return str(machine.run(f"podium exec client -- sh -c {shlex.quote(script)}", timeout=900))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--connections", type=int, default=1000)
    connections = parser.parse_args().connections
    for has_pasta in (True, False):
        with start_process_machine() as machine:
            if not has_pasta:
                machine.deny_pasta()
            machine.run(UP)
            if has_pasta:
                print(count_failures(machine, connections), end="", flush=True)
                machine.run("podium delete pods --all")
            costs = f"{measure_starts(machine):.2f} s, {measure_cpu_time(machine) * 1000:.0f} ms of CPU time"
            print(f"start of a pod {'with' if has_pasta else 'without'} pasta: {costs}")


if __name__ == "__main__":
    main()
