"""Runs the sweep: ``python -m tests.sweep [--sample N] [PATTERN...]``. A pattern selects cases by their names."""

import argparse
import gc
import logging
import multiprocessing
import sys
from collections import Counter
from fnmatch import fnmatchcase
from random import Random

from orchestrator.cli.bench.options import parse_count
from tests.support.worker_api_server import add_worker_api_server
from tests.sweep.runs import find_problem, list_cases
from tests.sweep.stories import STORIES
from tests.sweep.story_cluster import StoryCluster


def select_cases(patterns):
    names = [name for name in STORIES if any(fnmatchcase(name, pattern.split(":")[0]) for pattern in patterns)]
    cases = [case for name in names for case in list_cases(name)]
    return [case for case in cases if any(fnmatchcase(f"{case}:", f"{pattern}:*") for pattern in patterns)]


def draw_sample(cases, size, seed):
    """Take cases of all operations in turn, so that rare operations are not crowded out."""
    ranks, counts = {}, Counter()
    for case in Random(seed).sample(cases, len(cases)):
        counts[case.call.operation] += 1
        ranks[case] = counts[case.call.operation]
    return sorted(ranks, key=ranks.get)[:size]


def main():
    parser = argparse.ArgumentParser(description="fail every call of the stories, one call in each run")
    parser.add_argument(
        "patterns", nargs="*", default=["*"], help="STORY[:ACTOR:OPERATION:NUMBER:MODE], with wildcards"
    )
    parser.add_argument("--sample", type=parse_count, help="the number of cases to run; all by default")
    parser.add_argument("--seed", type=int, default=0, help="chooses the sample")
    parser.add_argument("--jobs", type=parse_count, default=1)
    parser.add_argument("--worker-api-server", action="store_true", help="as with --place api-server=each")
    options = parser.parse_args()
    if options.worker_api_server:
        StoryCluster._runtime_type = add_worker_api_server(StoryCluster)._runtime_type
    logging.disable(logging.ERROR)
    if not (cases := select_cases(options.patterns)):
        parser.error("no case matches")
    print(f"{len({case[:2] for case in cases})} calls, {len(cases)} cases")
    if options.sample:
        cases = draw_sample(cases, options.sample, options.seed)
    failed = 0
    gc.freeze()
    with multiprocessing.get_context("fork").Pool(options.jobs, maxtasksperchild=200) as pool:
        for case, problem in zip(cases, pool.imap(find_problem, cases), strict=True):
            if problem:
                failed += 1
                print(f"'{case}' {problem}", flush=True)
    print(f"{len(cases) - failed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
