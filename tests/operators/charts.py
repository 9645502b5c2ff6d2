"""Installs the charts of operators."""

from pathlib import Path

from tests.e2e.binaries import require_binary
from tests.e2e.daemon import Daemon, run_command


def install(cluster: Daemon, chart: Path, name: str, *values: str) -> None:
    """Install ``chart`` in the namespace ``NAME-system`` and wait until its pods are ready."""
    command = [
        str(require_binary("helm")), "install", name, str(chart), "--set", ",".join(values),
        "--namespace", f"{name}-system", "--create-namespace", "--wait", "--timeout", "5m",
    ]  # fmt: skip
    run_command(command, cluster.environment(), timeout=360)
