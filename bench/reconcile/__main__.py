"""``make bench-reconcile``: the cells of the reconcile benchmark, one process each, results in ``bench/results/``.

``python -m bench.reconcile [CELL ...] [--short] [--churn-seconds 600]`` runs the named cells, or all. ``--short``
leaves out the largest cell and limits the churn to a minute.
"""

import argparse
import json
import subprocess
import sys
from pathlib import Path

from bench.reconcile.plots import plot_growth, plot_ready_pods
from orchestrator.bench.cell import CELLS, LONG_CELLS, SHORT_CHURN_SECONDS
from orchestrator.cli.bench.options import parse_count, parse_positive_number

RESULTS = Path(__file__).parents[1] / "results"


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench.reconcile", description=__doc__)
    parser.add_argument("cells", nargs="*", metavar="CELL", help=f"of {', '.join(CELLS)}")
    parser.add_argument("--short", action="store_true", help="without the largest cell, a minute of churn")
    parser.add_argument("--churn-seconds", type=parse_positive_number)
    parser.add_argument("--pods", type=parse_count, help="the number of pods, in place of each cell's own")
    options = parser.parse_args()
    churn = options.churn_seconds or (SHORT_CHURN_SECONDS if options.short else CELLS["churn"].seconds)
    if unknown := sorted(set(options.cells) - set(CELLS)):
        parser.error(f"expected cells of {', '.join(CELLS)}, found {', '.join(unknown)}")
    code = 0
    for name in options.cells or [name for name in CELLS if not (options.short and name in LONG_CELLS)]:
        print(f"== {name}", flush=True)
        path = RESULTS / f"reconcile-{name}.json"
        command = [sys.executable, "-m", "orchestrator.cli.main", "bench", "reconcile", "--cell", name]
        command += ["--json", str(path), "--profile", "--kubelet-events", "warnings"]
        if options.pods:
            command += ["--pods", str(options.pods)]
        if CELLS[name].scenario == "churn":
            command += ["--seconds", str(churn)]
        code = subprocess.run(command, check=False).returncode or code
        if path.exists():
            plot_ready_pods(json.loads(path.read_text()), path.with_suffix(".svg"))
    reports = {name: RESULTS / f"reconcile-{name}.json" for name in CELLS}
    loaded_reports = {name: json.loads(path.read_text()) for name, path in reports.items() if path.exists()}
    plot_growth(loaded_reports, RESULTS / "reconcile-growth.svg")
    return code


if __name__ == "__main__":
    sys.exit(main())
