"""The command line of the runner, and the table of results that it prints."""

import argparse
import os
import shutil
import signal
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from tools.runner.execution import Executor
from tools.runner.history import find_clean_commit, list_commits_since_change
from tools.runner.results import RESULTS, divide_steps, load_pass, locate_results, store_result, update_durations
from tools.runner.step import Result, Step, Suite

RELEASE_LANES = 4
"""The lanes for the steps that a release adds to CI. While one step waits for a cluster, another can use its core."""
NEW_CANDIDATE = ("orchestrator/version.py", "tests/policy/wire_format.txt", "orchestrator/store/raft", "*.lock")
"""A change of the version, a stored format, Raft or a lock file makes a new release candidate."""
TEST_SELECTORS = ("PYTEST_ADDOPTS", "E2E_", "SWEEP_")
"""The prefixes of the environment variables with which a step runs other tests than its own."""


def main(table: Sequence[Step], arguments: Sequence[str]) -> int:
    """Run steps in the current directory. The exit status is 1 unless all steps passed, and 130 if interrupted."""
    options, steps = _parse_arguments(table, arguments)
    if options.update_durations:
        update_durations(table)
        return 0
    if options.suite == "release":
        os.environ["CI"] = "true"
    is_selection = any(name.startswith(TEST_SELECTORS) for name in os.environ)
    commit = None if is_selection else find_clean_commit(Path.cwd())
    passes = _find_passes(steps, commit, options.suite) if commit and (options.list or not options.restart) else {}
    if options.list:
        for step in steps:
            state = f"passed {passes[step.name].commit[:8]}" if step.name in passes else "missing"
            print(f"{step.name:<24} {state:<16} {step.command}")
        return 0
    is_release_check = options.suite == "release" and not options.names and options.shard == (1, 1)
    if is_release_check and is_selection:
        print(f"The release check runs all tests. Unset the variables that begin with {', '.join(TEST_SELECTORS)}.")
        return 1
    if is_release_check and commit is None:
        print("The release check runs on a commit. Commit or remove the changes that `git status` lists.")
        return 1
    executor = Executor(Path.cwd(), RESULTS.parent.resolve() / options.suite)
    for signal_number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(signal_number, lambda *_: executor.stop("interrupted"))
    missing = [step for step in steps if step.name not in passes]
    print(f"Logs are in {executor.output}\n{len(missing)} steps to run, {len(passes)} passed earlier", flush=True)
    known = passes | _run_steps(executor, missing, commit, options)
    results = {step.name: known.get(step.name) or Result("not run", reason=executor.stop_reason) for step in steps}
    for step in (step for step in steps if results[step.name].outcome == "failed"):
        print(f"\n== {step.name} failed: {step.command}\n{executor.log_path(step).read_text(errors='replace')}")
    print(f"\n{_format_table(results)}")
    if any(result.outcome != "passed" for result in results.values()):
        return 130 if executor.stop_reason == "interrupted" else 1
    if is_release_check:
        if find_clean_commit(executor.root) != commit:
            print("The working tree has changed during the run, so the release check has not passed.")
            return 1
        print(f"Commit {commit} has passed the release check.")
    return 0


def _parse_arguments(table: Sequence[Step], arguments: Sequence[str]) -> tuple[argparse.Namespace, list[Step]]:
    """Return the options, and the selected steps in the order in which they start."""
    parser = argparse.ArgumentParser(prog="python -m tools.runner", description="Run a suite of steps on two cores.")
    parser.add_argument("suite", choices=["ci", "release", "full"])
    parser.add_argument("names", nargs="*", help="run only these steps, of any suite; `slow` selects all `slow-*`")
    parser.add_argument("--list", action="store_true", help="print the steps, and whether they have passed")
    parser.add_argument("--restart", action="store_true", help="also run the steps that have passed")
    parser.add_argument("--shard", type=_parse_shard, default=(1, 1), metavar="N/COUNT", help="run one machine's share")
    parser.add_argument("--update-durations", action="store_true", help="write the latest passes' durations to .ci/")
    options = parser.parse_intermixed_args(arguments)
    named = {name: _select_steps(table, name) for name in options.names}
    for name in (name for name in named if not named[name]):
        parser.error(f"no step is named {name!r}; --list prints the steps")
    selected = set().union(*named.values()) or {step for step in table if step.belongs_to(options.suite)}
    number, count = options.shard
    return options, divide_steps([step for step in table if step in selected], count)[number - 1]


def _parse_shard(text: str) -> tuple[int, int]:
    number, _, count = text.partition("/")
    if not (number.isdecimal() and count.isdecimal() and 1 <= int(number) <= int(count)):
        raise argparse.ArgumentTypeError(f"expected a value such as 2/4, found {text!r}")
    return int(number), int(count)


def _select_steps(table: Sequence[Step], name: str) -> list[Step]:
    """Return the step with this name, or else the steps with this prefix."""
    return [step for step in table if step.name == name] or [step for step in table if step.name.startswith(f"{name}-")]


def _find_passes(steps: Sequence[Step], commit: str, suite: Suite) -> dict[str, Result]:
    """Return the passes that count for the current commit. A release keeps those of its candidate's earlier commits."""
    passes = {}
    for step in steps:
        commits = list_commits_since_change(Path.cwd(), NEW_CANDIDATE + step.area) if suite == "release" else [commit]
        if result := load_pass(step, commits):
            passes[step.name] = result
    return passes


def _run_steps(
    executor: Executor, steps: Sequence[Step], commit: str | None, options: argparse.Namespace
) -> dict[str, Result]:
    """Run the steps until the executor stops. Results are stored while the working tree is that of ``commit``."""
    results = {}
    executor.output.mkdir(parents=True, exist_ok=True)

    def run_step(step: Step) -> None:
        progress = locate_results(step, commit or str(os.getpid()))[0].with_suffix("").resolve()
        if options.restart:
            shutil.rmtree(progress, ignore_errors=True)
        result = executor.run_step(step, progress)
        if commit and find_clean_commit(executor.root) == commit:
            result = replace(result, commit=commit)
            if result.outcome != "not run":
                store_result(step, result)
        if result.outcome == "passed" or not result.commit:
            shutil.rmtree(progress, ignore_errors=True)
        results[step.name] = result
        print(f"{_format_row(step.name, result)}\n", end="", flush=True)
        if step.is_gate and result.outcome != "passed":
            executor.stop(f"{step.name} failed")

    later = [step for step in steps if options.suite == "release" and step.suite != "ci" and not step.is_gate]
    executor.run_lanes([step for step in steps if step not in later], run_step)
    executor.run_lanes(later, run_step, RELEASE_LANES)
    return results


def _format_row(name: str, result: Result) -> str:
    figures = f"{result.seconds:>7.0f} {result.test_count or '':>6}"
    return f"{name:<24} {result.outcome:<8} {figures}  {result.commit[:8]:<8}  {result.reason}".rstrip()


def _format_table(results: Mapping[str, Result]) -> str:
    """Format a row for each step and for each reason to skip tests, followed by the totals of the steps."""
    lines = [f"{'step':<24} {'result':<8} {'seconds':>7} {'tests':>6}  {'commit':<8}  reason"]
    for name, result in results.items():
        lines.append(_format_row(name, result))
        lines += [f"{'':<24} {'skipped':<16} {count:>6}  {reason}" for reason, count in sorted(result.skips.items())]
    totals = Counter(result.outcome for result in results.values())
    lines += ["", f"{totals['passed']} passed, {totals['failed'] + totals['not run']} failed"]
    return "\n".join(lines)
