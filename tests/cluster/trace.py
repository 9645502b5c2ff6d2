"""Prints a digest of all messages of one simulated cluster: ``python -m tests.cluster.trace SEED``."""

import asyncio
import logging
import sys

import structlog

from orchestrator.testing.record import Recording
from orchestrator.testing.swarm.scenario import draw_scenario
from orchestrator.testing.swarm.simulation import GuardedLoop, run_scenario


def main() -> int:
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    seed, recording = int(sys.argv[1]), Recording()
    loop = GuardedLoop(seed)
    with asyncio.Runner(loop_factory=lambda: loop) as runner:
        result = runner.run(run_scenario(draw_scenario(seed), tap=recording.note))
    print(len(result.violations), recording.count, recording.digest())
    return 0


if __name__ == "__main__":
    sys.exit(main())
