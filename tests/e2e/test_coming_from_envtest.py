"""The commands in docs/guides/switch.md for users of envtest, as they are written there."""

import re
from pathlib import Path

import pytest

from tests.e2e.binaries import needs_program
from tests.e2e.documented_commands import ROOT, run_documented_commands

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
BUILD_SECONDS = 1200
"""Go keeps compiled libraries in its cache. Only the first run on a machine takes minutes."""


@pytest.mark.timeout(BUILD_SECONDS + 60)
@needs_program("go")
def test_the_commands_for_users_of_envtest_work(tmp_path: Path) -> None:
    output = run_documented_commands("switch", "go test", ROOT / "tests/clients/go", tmp_path, BUILD_SECONDS)
    assert re.match(r"ok\s+example.com/client-test\s+[\d.]+s", output)
