"""Plays the sequence of a seed. Needs root. A seed determines the engine and the events, but not their timing."""

import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

from tests.e2e.releases import RELEASES, extract_release
from tests.engines.root import build_root_command, ensure_root, find_missing_requirement
from tests.laptop import checks, events
from tests.laptop.machine import start_laptop
from tests.laptop.plan import choose_engine, draw_plan
from tests.support.contained_exceptions import DAEMON_LOGS, read_new_daemon_exceptions


def play_sequence(laptop, plan, release):
    if plan[0].event == "upgrade":
        laptop.user.environment["PYTHONPATH"] = f"{release}:{laptop.user.environment['PYTHONPATH']}"
    laptop.run(events.UP)
    checks.deploy_workloads(laptop)
    checks.wait_for_workloads(laptop)
    checks.check_claim_has_data(laptop, 0)
    for number, step in enumerate(plan, 1):
        print(f"  {time.strftime('%X')} step {number}: {step}", flush=True)
        getattr(events, step.event)(laptop, *filter(None, [step.variant]))
        checks.check_cluster(laptop, number)


def play_seed(seed, folder):
    """``folder`` has the last release, and gets the logs."""
    with start_laptop(choose_engine(seed).removeprefix("current-")) as laptop:
        print(f"seed {seed} on {laptop.run(f'{laptop.engine} --version')}", end="", flush=True)
        DAEMON_LOGS[laptop.data_dir / "daemon.log"] = 0
        try:
            play_sequence(laptop, draw_plan(seed), folder / "release")
            assert not (exceptions := read_new_daemon_exceptions()), exceptions[0]
        finally:
            for log in *laptop.data_dir.glob("daemon.log"), *laptop.user.home.glob("*.log"):
                shutil.copy(log, folder)


def run_seed(seed):
    scratch, plan = Path(tempfile.mkdtemp(prefix=f"laptop-{seed}-")), draw_plan(seed)
    scratch.chmod(0o755)
    folder = scratch / "tmp"
    (folder / "release").mkdir(parents=True)
    if plan[0].event == "upgrade":
        extract_release(RELEASES[-1], folder / "release")
        subprocess.run([sys.executable, "-m", "compileall", "-q", folder / "release"], check=True)
    command = [sys.executable, "-m", __name__, str(seed)]
    if choose_engine(seed) == "current-podman":
        assert not find_missing_requirement(), find_missing_requirement()
        ensure_root()
        command = build_root_command([*command, "/tmp"], scratch, own_network=True)
    else:
        command.append(str(folder))
    failed = subprocess.run(command).returncode
    assert not failed, f"on {choose_engine(seed)}\n  plan: {', '.join(map(str, plan))}\n  logs: {folder}"
    shutil.rmtree(scratch)
    return Counter(step.event for step in plan)


if __name__ == "__main__":
    play_seed(int(sys.argv[1]), Path(sys.argv[2]))
