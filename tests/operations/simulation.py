"""Plays a random sequence of operations on three machines. Needs root.

The data directories of a failed seed are kept, with the file ``transcript``, which has every command and its output.
A seed determines the operations, but not their timing.
"""

import random
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.operations.advice import follow_advice
from tests.operations.checks import check_site
from tests.operations.machine import create_switch
from tests.operations.operations import Site
from tests.operations.plan import draw_plan

NAMESPACES = ("unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child")
"""Nothing that a sequence starts or configures outlives the sequence."""


def play_sequence(seed: int, folder: Path) -> None:
    create_switch()
    site, generator = Site(folder), random.Random(seed)
    for operation in draw_plan(seed):
        print(f"during {operation}", flush=True)
        site.perform(operation)
        if site.model.has_majority:
            machine = site.machines[generator.choice(site.model.working)]
            site.workloads.deploy(site.server, machine, all_machines_work=site.model.is_complete)
    print("at the end", flush=True)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda number: follow_advice(site, site.machines[number]), site.model.roles))
    check_site(site)


def run_seed(seed: int) -> dict[str, int]:
    """Play a sequence in namespaces of its own."""
    folder, started_at = Path(tempfile.mkdtemp(prefix=f"podium-operations-{seed}-")), time.monotonic()
    folder.chmod(0o755)
    command = [*NAMESPACES, sys.executable, "-m", __name__, str(seed), str(folder)]
    result = subprocess.run(command, capture_output=True, text=True)
    plan = ", ".join(map(str, draw_plan(seed)))
    if result.returncode == 0:
        shutil.rmtree(folder)
        print(f"passed {seed} in {time.monotonic() - started_at:.0f} s: {plan}", flush=True)
        return {"sequences": 1}
    (folder / "traceback").write_text(result.stderr)
    stage = (result.stdout.splitlines() or ["at the start"])[-1]
    error = result.stderr.rpartition("\n    ")[2].partition("\n")[2].strip()
    raise AssertionError(f"{stage}: {error}\n  plan: {plan}\n  files: {folder}")


if __name__ == "__main__":
    play_sequence(int(sys.argv[1]), Path(sys.argv[2]))
