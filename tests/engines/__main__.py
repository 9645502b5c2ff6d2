"""Run the pod tests on the Docker, containerd and Podman of Debian unstable: ``python -m tests.engines [ARGS]``.

Each engine runs in the root file system with a network of its own, so the host's engine and firewall are not affected.
Arguments other than ``--engine`` are passed to pytest.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.e2e.binaries import require_binary
from tests.engines.kind_tools import prepare_kind_tools
from tests.engines.root import CACHE, STORE_DIRECTORY, build_root_command, ensure_root, find_missing_requirement
from tests.engines.servers import SERVERS, set_up_network, start_engine

CANNOT_RUN_STATUS = 77
COMMON_TESTS = (
    "tests/e2e/test_setups.py",
    "tests/kubelet/runtime/test_pulling.py",
    "tests/e2e/test_pod_fields.py",
    "tests/engines/test_features.py",
    "tests/engines/test_registry.py",
)
DOCKER_FILES = ("tests/kubelet/runtime/test_docker.py", *COMMON_TESTS)
DOCKER_TESTS = (*DOCKER_FILES, "-k", "docker")
TESTS = {
    "docker": DOCKER_TESTS,
    "docker-containerd-store": (*DOCKER_FILES, "tests/engines/test_containerd_store.py", "-k", "docker"),
    "containerd": ("tests/kubelet/runtime/test_cri.py", *COMMON_TESTS, "-k", "cri or containerd"),
    "podman": DOCKER_TESTS,
    "docker-kind": ("tests/engines/test_kind.py",),
}


def run_tests(engine: str, pytest_arguments: list[str]) -> int:
    """Run inside the root. With ``CI=true``, a missing program fails a test instead of skipping the test."""
    set_up_network()
    if engine == "docker-containerd-store":  # A test fills this disk.
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=600m", "tmpfs", STORE_DIRECTORY], check=True)
    subprocess.run([engine.partition("-")[0], "--version"], check=True)
    if engine in SERVERS:
        start_engine(engine)
    command = [sys.executable, "-m", "pytest", "-q", "-m", "e2e or engines", *TESTS[engine], *pytest_arguments]
    return subprocess.run(command, env={**os.environ, "CI": "true"}).returncode


def run_in_root(engine: str, pytest_arguments: list[str]) -> int:
    command = [sys.executable, "-m", "tests.engines", "--in-root", "--engine", engine, *pytest_arguments]
    with tempfile.TemporaryDirectory(dir=CACHE) as scratch:
        return subprocess.run(build_root_command(command, Path(scratch), own_network=True)).returncode


def main() -> int:
    parser = argparse.ArgumentParser(description="run the pod tests on current engines", allow_abbrev=False)
    parser.add_argument("--engine", choices=TESTS, action="append", help="test only this engine")
    parser.add_argument("--in-root", action="store_true", help=argparse.SUPPRESS)
    options, pytest_arguments = parser.parse_known_args()
    if options.in_root:
        return run_tests(options.engine[0], pytest_arguments)
    if reason := find_missing_requirement():
        print(reason)
        return CANNOT_RUN_STATUS
    ensure_root()
    require_binary("kubectl-1.37")  # The root has no access to the package index.
    if "docker-kind" in (options.engine or TESTS):
        prepare_kind_tools()
    failed_engines = [engine for engine in options.engine or TESTS if run_in_root(engine, pytest_arguments)]
    if failed_engines:
        print(f"Tests failed on {', '.join(failed_engines)}.")
    return 1 if failed_engines else 0


if __name__ == "__main__":
    sys.exit(main())
