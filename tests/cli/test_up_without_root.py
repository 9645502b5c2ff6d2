"""What ``podium up`` tells an ordinary user."""

import os
import subprocess

import pytest

from tests.e2e.ordinary import ordinary_user

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")]


def test_a_simulated_cluster_gets_no_warning_about_the_network_of_process_pods():
    with ordinary_user(docker=False) as user:

        def run(*arguments):
            command = [*user.switch, "-C", user.home, user.python, "-m", "orchestrator.cli.main", *arguments]
            result = subprocess.run(command, env=user.environment, capture_output=True, text=True, check=True)
            return result.stdout + result.stderr

        output = run("up", "--detach", "--runtime", "simulated", "--listen", "127.0.0.1:0")
        run("down")
    assert "share the machine's network" not in output
