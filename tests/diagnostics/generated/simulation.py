"""Checks the answers about a broken application, and for every fifth seed about a healthy application."""

import asyncio
import logging
from collections import Counter

from tests.diagnostics.generated.check import check_healthy_seed, check_stuck_seed


def prepare_process() -> None:
    logging.disable(logging.CRITICAL)


def run_seed(seed: int) -> dict[str, int]:
    verdicts = asyncio.run(check_stuck_seed(seed)) + (asyncio.run(check_healthy_seed(seed)) if seed % 5 == 0 else [])
    for verdict in verdicts:
        assert verdict.is_right, f"{verdict.state} {verdict.description}\n  {verdict.answer}"
    return Counter(verdict.state for verdict in verdicts)
