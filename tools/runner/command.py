"""The command line of the runner."""

from __future__ import annotations

import argparse
import signal
import threading
import time
from collections.abc import Sequence
from pathlib import Path

from tools.runner.execution import Executor
from tools.runner.report import format_row, format_table
from tools.runner.state import find_clean_commit, hash_working_tree, load_results, update_results
from tools.runner.step import Result, Step, Suite

OUTPUT = Path(".cache/steps")
"""The directory of logs, JUnit reports and stored results, relative to the working tree."""
RELEASE_LANES = 4
"""The lanes for the steps that a release adds to CI. While one step waits for a cluster, another can use its core."""


def main(table: Sequence[Step], arguments: Sequence[str]) -> int:
    """Run steps in the current directory. The exit status is 1 unless all steps passed, and 130 if interrupted."""
    options = _parse_arguments(table, arguments)
    if options.names:
        steps = [step for step in table if any(step in _select_steps(table, name) for name in options.names)]
    else:
        steps = [step for step in table if step.belongs_to(options.suite)]
    if options.shard:
        number, count = options.shard
        steps = steps[number - 1 :: count]
    if options.list:
        for step in steps:
            print(f"{step.name:<24} {step.suite:<7} {step.command}")
        return 0
    is_release_check = options.suite == "release" and not (options.names or options.shard)
    commit, start = find_clean_commit(Path.cwd()) if is_release_check else None, time.monotonic()
    if is_release_check and commit is None:
        print("The release check runs on a commit. Commit or remove the changes that `git status` lists.")
        return 1
    executor = Executor(Path.cwd(), OUTPUT.resolve() / options.suite, threading.Event())
    for signal_number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(signal_number, lambda *_: executor.interrupted.set())
    results = _run_pending_steps(executor, table, steps, options.suite, restart=options.restart)
    failed_steps = [step for step in steps if results[step.name].outcome == "failed"]
    for step in failed_steps:
        print(f"\n== {step.name} failed: {step.command}\n{executor.log_path(step).read_text(errors='replace')}")
    print(f"\n{format_table(results)}")
    if any(result.outcome != "passed" for result in results.values()):
        return 130 if executor.interrupted.is_set() else 1
    if is_release_check:
        if find_clean_commit(executor.root) != commit:
            print("The working tree has changed during the run, so the release check has not passed.")
            return 1
        print(f"Commit {commit} has passed the release check. This run took {(time.monotonic() - start) / 60:.0f} min.")
    return 0


def _parse_arguments(table: Sequence[Step], arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tools.runner", description="Run a suite of steps on two cores.")
    parser.add_argument("suite", choices=["ci", "full", "release"])
    parser.add_argument("names", nargs="*", help="run only these steps, of any suite; `slow` selects all `slow-*`")
    parser.add_argument("--list", action="store_true", help="print the steps without running them")
    parser.add_argument("--restart", action="store_true", help="also run the steps that passed on this working tree")
    parser.add_argument("--shard", type=_parse_shard, metavar="N/COUNT", help="run one machine's share of the steps")
    options = parser.parse_intermixed_args(arguments)
    for name in options.names:
        if not _select_steps(table, name):
            parser.error(f"no step is named {name!r}; --list prints the steps")
    return options


def _parse_shard(text: str) -> tuple[int, int]:
    number, _, count = text.partition("/")
    if not (number.isdecimal() and count.isdecimal() and 1 <= int(number) <= int(count)):
        raise argparse.ArgumentTypeError(f"expected a value such as 2/4, found {text!r}")
    return int(number), int(count)


def _select_steps(table: Sequence[Step], name: str) -> list[Step]:
    """Return the step with this name, or else the steps with this prefix."""
    return [step for step in table if step.name == name] or [step for step in table if step.name.startswith(f"{name}-")]


def _run_pending_steps(
    executor: Executor, table: Sequence[Step], steps: Sequence[Step], suite: Suite, *, restart: bool
) -> dict[str, Result]:
    """Run the steps that have not yet passed on this working tree, and return a result for every step."""
    executor.output.mkdir(parents=True, exist_ok=True)
    state_path, hashes = executor.output / "state.json", hash_working_tree(executor.root)
    results = load_results(state_path, hashes, table)
    pending = [step for step in steps if restart or step.name not in results]
    unfinished = {step.name: Result("not run", reason="interrupted") for step in pending}
    results.update(unfinished)
    update_results(state_path, hashes, table, unfinished)
    print(f"Logs are in {executor.output}")
    print(f"{len(pending)} steps to run, {len(steps) - len(pending)} passed earlier", flush=True)

    def record_result(step: Step, result: Result) -> None:
        results[step.name] = result
        if hash_working_tree(executor.root) == hashes:  # Otherwise the step may have tested other files.
            update_results(state_path, hashes, table, {step.name: result})
        print(format_row(step.name, result), flush=True)

    gates, others = [step for step in pending if step.is_gate], [step for step in pending if not step.is_gate]
    executor.run_steps(gates, record_result)
    if failed_gates := ", ".join(step.name for step in gates if results[step.name].outcome != "passed"):
        results.update({step.name: Result("not run", reason=f"{failed_gates} failed") for step in others})
    elif suite == "release":
        executor.run_steps([step for step in others if step.suite == "ci"], record_result)
        executor.run_steps([step for step in others if step.suite != "ci"], record_result, RELEASE_LANES)
    else:
        executor.run_steps(others, record_result)
    return {step.name: results[step.name] for step in steps}
