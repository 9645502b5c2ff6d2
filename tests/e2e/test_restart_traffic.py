"""A NodePort answers this machine and another machine while the daemon restarts, also after it was killed."""

import json
import os
import signal
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from orchestrator.daemon.datadir import read_record
from tests.e2e.daemon import CommandFailed
from tests.e2e.machines import Machine, create_machines
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
CLIENT = """
import http.client, json, select, sys
outcomes = []
while not outcomes or not select.select([sys.stdin], [], [], 0.05)[0]:
    connection = http.client.HTTPConnection(sys.argv[1], 30080, timeout=10)
    try:
        connection.request("GET", "/healthz")
        outcomes.append(connection.getresponse().status)
    except OSError as error:
        outcomes.append(type(error).__name__)
    connection.close()
print(json.dumps(outcomes))
"""
"""Sends requests until its input ends."""


def start_client(machine: Machine, address: str) -> subprocess.Popen[str]:
    command = ["ip", "netns", "exec", machine.name, sys.executable, "-c", CLIENT, address]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def stop_client(client: subprocess.Popen[str]) -> set[int | str]:
    return set(json.loads(client.communicate()[0]))


def test_a_node_port_answers_while_the_daemon_is_away(tmp_path: Path) -> None:
    with create_machines(2) as (server, neighbour), ExitStack() as cleanup:

        def podium(*arguments: str) -> str:
            return server.podium(*arguments, kubeconfig=str(tmp_path / "kubeconfig"))

        def is_answered(machine: Machine) -> bool:
            return stop_client(start_client(machine, server.address)) == {200}

        data_dir = f"--data-dir={tmp_path}"
        cleanup.callback(podium, "reset", "--yes", data_dir)
        cleanup.callback(podium, "down", "--grace-period=0", data_dir)
        podium("up", "--detach", data_dir, "--runtime=process", f"--listen={server.address}:6443")
        podium("create", "deployment", "web", "--image=podium/web")
        podium("create", "service", "nodeport", "web", "--tcp=80:8080", "--node-port=30080")
        block_until(lambda: is_answered(server), timeout_seconds=60, retry_on=CommandFailed)

        remote_client = cleanup.enter_context(start_client(neighbour, server.address))
        local_client = cleanup.enter_context(start_client(server, server.address))
        podium("down", "--keep-containers", data_dir)
        assert is_answered(server)
        podium("up", "--detach", data_dir)

        os.kill(read_record(tmp_path).pid, signal.SIGKILL)
        block_until(lambda: read_record(tmp_path) is None and is_answered(server))
        podium("up", "--detach", data_dir)
        podium("down", "--keep-containers", data_dir)
        assert stop_client(local_client) == stop_client(remote_client) == {200}

        podium("reset", "--yes", data_dir)
        assert "podium" not in server.run("nft", "list", "ruleset")
        assert "local 10.96." not in server.run("ip", "route", "show", "table", "local")
