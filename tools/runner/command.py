"""The command line of the runner, and the table of results that it prints."""

import argparse
import os
import shutil
import signal
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path

from tools.runner.execution import Executor
from tools.runner.inputs import find_clean_commit, hash_files, hash_inputs
from tools.runner.results import RESULTS, divide_steps, load_result, locate_results, store_result, update_durations
from tools.runner.step import Result, Step

RELEASE_LANES = 4
"""The lanes for the steps that a release adds to CI. While one step waits for a cluster, another can use its core."""


def main(table: Sequence[Step], arguments: Sequence[str]) -> int:
    """Run steps in the current directory. The exit status is 1 unless all steps passed, and 130 if interrupted."""
    options, steps = _parse_arguments(table, arguments)
    if options.update_durations:
        update_durations(table)
        return 0
    if options.suite == "release":
        os.environ["CI"] = "true"
    file_hashes = hash_files(Path.cwd())
    keys = {step: hash_inputs(step, file_hashes) for step in steps}
    if options.list:
        for step, key in keys.items():
            print(f"{step.name:<24} {'passed' if load_result(step, key) else 'missing':<8} {step.command}")
        return 0
    is_release_check = options.suite == "release" and not options.names and options.shard == (1, 1)
    commit = find_clean_commit(Path.cwd()) if is_release_check else None
    if is_release_check and commit is None:
        print("The release check runs on a commit. Commit or remove the changes that `git status` lists.")
        return 1
    executor = Executor(Path.cwd(), RESULTS.parent.resolve() / options.suite)
    for signal_number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(signal_number, lambda *_: executor.stop("interrupted"))
    results = _run_missing_steps(executor, keys, options)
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
    parser.add_argument("--list", action="store_true", help="print the steps, and whether their inputs have passed")
    parser.add_argument("--restart", action="store_true", help="also run the steps whose inputs have passed")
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


def _run_missing_steps(executor: Executor, keys: dict[Step, str], options: argparse.Namespace) -> dict[str, Result]:
    """Run the steps whose inputs, hashed in ``keys``, have no pass. Return a result for every step."""
    results = {step: result for step in keys if not options.restart and (result := load_result(step, keys[step]))}
    progress = {step: locate_results(step, keys[step])[0].with_suffix("") for step in keys if step not in results}
    executor.output.mkdir(parents=True, exist_ok=True)
    print(f"Logs are in {executor.output}\n{len(progress)} steps to run, {len(results)} passed earlier", flush=True)

    def run_step(step: Step) -> None:
        if options.restart:
            shutil.rmtree(progress[step], ignore_errors=True)
        results[step] = result = executor.run_step(step, progress[step].resolve())
        is_current = hash_inputs(step, hash_files(executor.root)) == keys[step]  # Otherwise it tested other files.
        if is_current:
            store_result(step, keys[step], result)
        if result.outcome == "passed" or not is_current:
            shutil.rmtree(progress[step], ignore_errors=True)
        print(f"{_format_row(step.name, result)}\n", end="", flush=True)
        if step.is_gate and result.outcome != "passed":
            executor.stop(f"{step.name} failed")

    later = [step for step in progress if options.suite == "release" and step.suite != "ci" and not step.is_gate]
    executor.run_lanes([step for step in progress if step not in later], run_step)
    executor.run_lanes(later, run_step, RELEASE_LANES)
    return {step.name: results.get(step) or Result("not run", reason=executor.stop_reason) for step in keys}


def _format_row(name: str, result: Result) -> str:
    test_count = result.test_count or ""
    return f"{name:<24} {result.outcome:<8} {result.seconds:>7.0f} {test_count:>6}  {result.reason}".rstrip()


def _format_table(results: Mapping[str, Result]) -> str:
    """Format a row for each step and for each reason to skip tests, followed by the totals of the steps."""
    lines = [f"{'step':<24} {'result':<8} {'seconds':>7} {'tests':>6}  reason"]
    for name, result in results.items():
        lines.append(_format_row(name, result))
        lines += [f"{'':<24} {'skipped':<16} {count:>6}  {reason}" for reason, count in sorted(result.skips.items())]
    totals = Counter(result.outcome for result in results.values())
    lines += ["", f"{totals['passed']} passed, {totals['failed'] + totals['not run']} failed"]
    return "\n".join(lines)
