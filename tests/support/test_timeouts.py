"""A test that hangs fails, wherever it hangs."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
HEADER = "import asyncio, contextlib, time, pytest\n"
HANGING_TESTS = {
    "blocked": "def test_hang(): time.sleep(600)",
    "blocked-loop": "@pytest.mark.real_loop\nasync def test_hang(): await asyncio.Event().wait()",
    "virtual-time": "async def test_hang():\n while True: await asyncio.sleep(1)",
    "caught-once": "def test_hang():\n with contextlib.suppress(BaseException): time.sleep(600)",
    "caught-always": "def test_hang():\n while True:\n  with contextlib.suppress(pytest.fail.Exception): time.sleep(9)",
    "teardown-after-failure": "@pytest.fixture\ndef stuck():\n yield\n time.sleep(600)\ndef test_hang(stuck): assert 0",
}


@pytest.mark.parametrize("case", HANGING_TESTS)
def test_a_hanging_test_fails(case, tmp_path):
    (tmp_path / "pytest.ini").write_text("[pytest]\nasyncio_mode = auto\ntimeout = 0.5\n")
    (tmp_path / "test_hang.py").write_text(HEADER + HANGING_TESTS[case])
    plugins = ["pytest_timeout", "pytest_asyncio.plugin", "actors.testing.plugin", "tests.support.timeouts"]
    process = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", *(f"-p{plugin}" for plugin in plugins)],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert process.returncode in (pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.INTERRUPTED), process.stderr
    assert "Timeout" in process.stdout
