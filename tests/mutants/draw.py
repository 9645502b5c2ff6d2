"""Plant seeded random bugs, one at a time, and run the tests that reach each bug."""

import argparse
import math
import os
import sys
from collections import Counter
from pathlib import Path

from tests.mutants.edits import Edit, compute_digest, read_changed_edits, read_edits
from tests.mutants.record import Record, format_counts
from tests.mutants.runner import CollectionError
from tests.mutants.trials import CATCHING_VERDICTS, plan_trial, run_trials

PRODUCT = ["actors", "orchestrator"]
RECORD = Path(".cache/mutants.sqlite")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.mutants.draw", description=__doc__)
    parser.add_argument("sources", nargs="*", default=PRODUCT, help="folders or files in which to plant bugs")
    parser.add_argument("--since", metavar="COMMIT", help="only in the lines changed since this commit")
    parser.add_argument("--only", nargs="+", metavar="ID", help="only the bugs with these IDs")
    parser.add_argument("--count", type=int, help="the number of bugs to draw (default: all)")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--tests", nargs="+", default=["tests"], metavar="PATH", help="folders or files of tests")
    parser.add_argument("--record", nargs="*", metavar="PATH", help="update the record only for these tests")
    parser.add_argument("--fresh", action="store_true", help="record and run the tests again, even if unchanged")
    parser.add_argument("--budget", type=float, default=math.inf, metavar="SECONDS", help="CPU time for each bug")
    parser.add_argument("--unreached", action="store_true", help="only list the bugs that no test reaches")
    options = parser.parse_args()
    if options.budget <= 0 or (options.count is not None and options.count <= 0):
        parser.error("--budget and --count must be positive")
    return options


def list_files(paths: list[str], pattern: str) -> list[str]:
    files = []
    for path in map(Path, paths):
        found = [path] if path.is_file() else sorted(path.rglob(pattern))
        if not found:
            sys.exit(f"{path} is neither a file nor a folder with {pattern}")
        files += map(os.path.relpath, found)
    return list(dict.fromkeys(files))


def select_edits(options: argparse.Namespace) -> list[Edit]:
    sources = list_files(options.sources, "*.py")
    if options.since:
        edits = list(read_changed_edits(sources, options.since))
    else:
        edits = [edit for source in sources for edit in read_edits(source)]
    if unknown := set(options.only or ()) - {edit.id for edit in edits}:
        sys.exit(f"no bug has the ID {' or '.join(sorted(unknown))}")
    return [edit for edit in edits if not options.only or edit.id in options.only]


def draw_edits(edits: list[Edit], count: int | None, seed: int) -> list[Edit]:
    """Rank the edits by a hash, so that a seed draws nearly the same bugs after the code has changed."""
    drawn = set(sorted(edits, key=lambda edit: compute_digest(f"{seed} {edit.id}"))[:count])
    return [edit for edit in edits if edit in drawn]


def main() -> int:
    options = parse_options()
    edits = select_edits(options)
    sources = sorted({edit.path for edit in edits})
    files = list_files(options.tests, "test_*.py")
    updatable = files if options.record is None else list_files(options.record, "test_*.py")
    record = Record(RECORD)
    if outdated := updatable if options.fresh else record.find_outdated(updatable, sources):
        record.update(outdated, sources)
    if outdated := record.find_outdated(files, sources):
        print(f"The record is missing or outdated for {len(outdated)} of {len(files)} test files.")
    reaching = record.find_tests(draw_edits(edits, options.count, options.seed), set(files))
    reusable = set(files).difference(updatable if options.fresh else ())
    trials = []
    for edit, tests in reaching.items():
        if not (tests and options.unreached):
            outcomes, preferred = record.read_outcomes(edit, reusable), record.read_catching_tests(edit)
            trials.append(plan_trial(edit, tests, outcomes, preferred=preferred, budget=options.budget))
    verdicts: Counter[str] = Counter()
    for trial in run_trials(trials, record, sources):
        verdict, evidence = trial.judge()
        verdicts[verdict] += 1
        print(f"{verdict:11} {trial.edit}  # {evidence}", flush=True)
    print(f"{len(reaching)} of {len(edits)} possible bugs: {format_counts(verdicts) or 'nothing to report'}")
    return 1 if verdicts.keys() - CATCHING_VERDICTS.values() else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except CollectionError as error:
        sys.exit(f"pytest could not collect the tests:\n{error}")
