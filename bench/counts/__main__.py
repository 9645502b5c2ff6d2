"""Counts the calls or imported modules of short workloads, and fails if a count exceeds its budget by more than 3%."""

import argparse
import json
import sys
from pathlib import Path

from bench.counts.counting import count_work
from bench.counts.workloads import IMPORT_WORKLOADS, WORKLOADS

BUDGET_FILE = Path(__file__).with_name("budget.json")
BUDGET_PYTHON = (3, 14)
TOLERANCE = 0.03


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench.counts", description=__doc__)
    parser.add_argument("workloads", nargs="*", default=list(WORKLOADS), help=f"any of: {', '.join(WORKLOADS)}")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--instructions", action="store_true", help="count instructions with valgrind, without a budget")
    mode.add_argument("--write", action="store_true", help="make the counts the new budget")
    options = parser.parse_args()
    if unknown := set(options.workloads) - set(WORKLOADS):
        parser.error(f"no such workload: {', '.join(sorted(unknown))}")
    if not options.instructions and sys.version_info[:2] != BUDGET_PYTHON:
        parser.error("the budget holds only for Python {}.{}".format(*BUDGET_PYTHON))
    return options


def main() -> int:
    options, budget, exceeded = parse_options(), json.loads(BUDGET_FILE.read_text()), []
    for name in options.workloads:
        unit = "instructions" if options.instructions else "modules" if name in IMPORT_WORKLOADS else "calls"
        count = count_work(name, unit)
        if options.write:
            budget[name] = count
            BUDGET_FILE.write_text(json.dumps(budget, indent=2) + "\n")
        comparison = "" if options.instructions else f"{count / budget[name] - 1:+7.1%}"
        print(f"{name:16}{count:14,} {unit:8}{comparison}", flush=True)
        if comparison and count > budget[name] * (1 + TOLERANCE):
            exceeded.append(name)
    if exceeded:
        print(f"Over budget. Remove the work, or run with `--write {' '.join(exceeded)}` and say why in the commit.")
    return int(bool(exceeded))


if __name__ == "__main__":
    sys.exit(main())
