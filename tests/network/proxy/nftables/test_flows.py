"""UDP flows follow the rules of their Service, in a network namespace of their own."""

import os
import subprocess
import sys

import pytest

from tests.e2e.binaries import needs_program

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    needs_program("nft"),
]


def test_a_client_that_keeps_its_port_reaches_an_endpoint_that_the_current_rules_choose() -> None:
    command = ["unshare", "--net", sys.executable, "-m", "tests.network.proxy.nftables.moving_flows"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, result.stderr
    assert result.stdout.split() == [
        "listener",  # The Service has no endpoints.
        "far",  # The first endpoint appears.
        "far",  # The traffic policy is Local, but the client's node is not known yet.
        "near",  # The client's node is known.
        "far",  # The near endpoint has gone while no proxy was running.
        "far",  # Another endpoint does not disturb the flow.
        "listener",  # All endpoints are gone.
    ]
