"""Runs a sweep in new namespaces."""

import os
import subprocess
import sys
from pathlib import Path

from tests.e2e.outages.sandbox import MOUNT_SYSFS, UNSHARE, prepare_sandbox

PREPARE_ENGINE = f"ip link set lo up; mkdir -p /var/lib/cni; mount -t tmpfs tmpfs /var/lib/cni; {MOUNT_SYSFS}"
"""CNI records its addresses in that directory, which two sweeps must not share."""


def run_sweep(story, pattern=""):
    prepare_sandbox()
    if story in ("docker", "cri", "router"):
        subprocess.run(["sh", "-ec", PREPARE_ENGINE], check=True)
    if story == "router":
        from tests.e2e.failed_calls.router_life import sweep
    elif story in ("docker", "cri"):
        from tests.e2e.failed_calls.pod_life import sweep
    else:
        from tests.e2e.failed_calls.kernel_rules import sweep

    folder = Path("/run/sweep")
    folder.mkdir()
    report = sweep(story, folder, pattern)
    print(report)
    return report.has_passed


if sys.argv[1] != "--inside":
    os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, "-m", __package__, "--inside", *sys.argv[1:]])
sys.exit(not run_sweep(*sys.argv[2:]))
