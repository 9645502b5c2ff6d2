"""Checks a range of seeds, prints each wrong answer, and counts the right answers."""

from __future__ import annotations

import argparse
import asyncio
import logging
from collections import Counter

from tests.diagnostics.generated.check import check_healthy_seed, check_stuck_seed


async def check_seeds(options: argparse.Namespace) -> bool:
    totals, right = Counter(), Counter()
    for number, seed in enumerate(range(options.first, options.first + options.seeds)):
        verdicts = await check_stuck_seed(seed) + (await check_healthy_seed(seed) if number % 5 == 0 else [])
        for verdict in verdicts:
            totals[verdict.state] += 1
            right[verdict.state] += verdict.is_right
            if options.verbose or not verdict.is_right:
                mark = "right" if verdict.is_right else "WRONG"
                print(f"{mark} {verdict.state} {verdict.description}\n  {verdict.answer}", flush=True)
    print(", ".join(f"{state}: {right[state]} of {total} right" for state, total in totals.items()))
    return right == totals


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--seeds", type=int, default=100)
    parser.add_argument("--verbose", action="store_true", help="also print the right answers")
    logging.disable(logging.CRITICAL)
    raise SystemExit(0 if asyncio.run(check_seeds(parser.parse_args())) else 1)
