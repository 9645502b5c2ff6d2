"""Draws a fault from a seed, and runs its scenario. The members' files are kept if the scenario fails."""

import asyncio
import random
import shutil
import tempfile
import time
from pathlib import Path

from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.cluster.keys import ensure_member_certificate
from tests.store.members.faults import draw_fault_kind
from tests.store.members.scenario import run_scenario
from tests.store.members.volume import unavailable_reason


def run_seed(seed: int, fault_prefix: str = "") -> dict[str, int]:
    root = Path(tempfile.mkdtemp(prefix="podium-members-"))
    authority = root / "authority"
    ensure_member_certificate(authority, authority, 1, time.time())
    if no_disks_reason := unavailable_reason(root):
        print(f"no slow and no full disks: {no_disks_reason}")
    kind = draw_fault_kind(random.Random(f"fault {seed}"), disks=not no_disks_reason, only=fault_prefix)
    try:
        with asyncio.Runner(loop_factory=create_event_loop) as runner:
            result = runner.run(run_scenario(seed, kind, root / str(seed), authority))
    except Exception as error:
        error.add_note(f"The fault was {kind.name}. The members' logs are in {root}.")
        raise
    shutil.rmtree(root)
    print(result.line(), flush=True)
    return {kind.name: 1, "acknowledged writes": result.writes, "undecided keys": result.undecided}
