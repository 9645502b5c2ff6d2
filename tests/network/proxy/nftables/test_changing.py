"""Rules that the kernel has changed a thousand times equal those built from scratch.

They are in a network namespace of their own.
"""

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


def test_a_thousand_changes_of_endpoints_leave_the_rules_that_are_built_from_scratch() -> None:
    command = ["unshare", "--net", sys.executable, "-m", "tests.network.proxy.nftables.changing", "1000"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, result.stderr
    assert result.stdout == "equal after 1000 changes\n"
