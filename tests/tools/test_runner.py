"""The runner's verdict, lanes and resumption, tested with small tables in a temporary repository."""

import fcntl
import json
import os
import re
import shutil
import signal
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from tools.runner.command import TEST_SELECTORS, main
from tools.runner.execution import Executor
from tools.runner.step import Step

pytestmark = pytest.mark.slow

PYTEST = 'PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 python -m pytest -q -p pytest_timeout --junitxml="$JUNIT"'


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    """A function that runs steps, and returns the exit status and the output."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("CI", "true")
    subprocess.run(["git", "init", "-q"], check=True)
    Path(".gitignore").write_text(".cache\n*.out\n")
    for name in [name for name in os.environ if name.startswith(TEST_SELECTORS)]:
        monkeypatch.delenv(name)
    commit_file("first.py")
    handlers = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}

    def run_steps(*steps, suite=None, arguments=()):
        return main(steps, [suite or steps[0].suite, *arguments]), capsys.readouterr().out

    yield run_steps
    for number, handler in handlers.items():
        signal.signal(number, handler)


def counting_step(name, command="true"):
    return Step(name, "full", f"echo {name} >> runs.out; {command}", serial=True)


def read_runs():
    return Path("runs.out").read_text().split()


def test_a_failing_step_fails_the_run_and_its_log_is_printed(run):
    status, output = run(Step("bad", "ci", "echo $((6 * 7))nd; exit 3"), Step("good", "ci", "echo $((7 * 7))th"))
    assert status == 1
    assert "42nd" in output
    assert "49th" not in output
    assert Path(".cache/steps/ci/good.log").read_text() == "49th\n"
    assert output.endswith("\n1 passed, 1 failed\n")


def test_a_failing_gate_interrupts_the_running_steps_and_starts_no_others(run):
    steps = counting_step("long", "sleep 6000"), counting_step("next")
    status, output = run(
        *steps, Step("lint", "full", "until [ -e runs.out ]; do sleep 0.01; done; false", is_gate=True)
    )
    assert status == 1
    assert re.search(r"\nlong +not run .*lint failed\nnext +not run .*lint failed", output)
    assert read_runs() == ["long"]


def test_the_shards_together_run_each_step_once(run):
    for shard in ("1/2", "2/2"):
        run(*map(counting_step, "abc"), arguments=["--restart", "--shard", shard])
    assert read_runs() == ["a", "c", "b"]


def test_the_longest_steps_start_first_and_the_shards_are_balanced(run):
    Path(".ci").mkdir()
    Path(".ci/durations.json").write_text('{"a": 10, "b": 100, "c": 200, "d": 90}')
    run(*map(counting_step, "yabcdx"))
    assert read_runs() == list("yxcbda")
    run(*map(counting_step, "abcd"), arguments=["--restart", "--shard", "2/2"])
    assert read_runs()[6:] == list("bda")


def test_the_durations_are_updated_from_the_passes(run):
    Path(".ci").mkdir()
    Path(".ci/durations.json").write_text('{"a.1": 9000, "failing": 7, "removed": 8}')
    commit_file("source.py")
    steps = counting_step("a.1"), counting_step("failing", "false")
    run(*steps)
    assert run(*steps, arguments=["--update-durations"])[0] == 0
    durations = json.loads(Path(".ci/durations.json").read_text())
    assert 0 < durations.pop("a.1") < 9000
    assert durations == {"failing": 7}


def test_a_hanging_step_fails_and_its_process_group_is_killed(run):
    status, output = run(Step("hang", "ci", "trap '' INT; flock lock.out sleep 6000 & wait", timeout_seconds=1))
    assert status == 1
    assert re.search(r"hang +failed .* timed out after 1 s", output)
    with open("lock.out") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Blocks while a descendant of the step lives.


def test_a_step_that_exits_cleanly_after_its_timeout_fails(run):
    assert run(Step("hang", "ci", "trap 'exit 0' INT; sleep 6000", timeout_seconds=0.5))[0] == 1


def test_a_hanging_pytest_test_fails_the_run(run):
    Path("test_hang.py").write_text("import time\ndef test_hang(): time.sleep(6000)")
    status, output = run(Step("tests", "ci", f"{PYTEST} --timeout=0.2"))
    assert status == 1
    assert "FAILED test_hang.py::test_hang - Failed: Timeout" in output


def test_the_table_counts_skipped_tests_by_reason(run):
    Path("test_a.py").write_text(
        "import pytest\ndef test_a(): pytest.skip('no disk')\ntest_b = test_a\ndef test_c(): pass"
    )
    Path("test_b.py").write_text("import pytest\npytest.skip('no driver', allow_module_level=True)")
    status, output = run(Step("tests", "ci", PYTEST))
    assert status == 0
    assert re.search(r"skipped +2  no disk\n +skipped +1  no driver\n", output)


@pytest.mark.parametrize(
    ("command", "reason"), [("echo no tool; exit 77", "no tool"), (PYTEST, "all tests were skipped")]
)
def test_a_step_that_did_not_run_fails_the_run(run, command, reason):
    Path("test_a.py").write_text("import pytest\ndef test_a(): pytest.skip('no tool')")
    status, output = run(Step("tool", "full", command))
    assert status == 1
    assert re.search(f"tool +not run .* {reason}", output)
    assert output.endswith("\n0 passed, 1 failed\n")


def commit_file(name):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text("text")
    subprocess.run(["git", "add", "."], check=True)
    subprocess.run(
        ["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "-qm", name], check=True
    )
    return subprocess.check_output(["git", "rev-parse", "HEAD"], text=True).strip()


def build_release_steps():
    return [
        replace(counting_step("unit"), suite="ci"),
        replace(counting_step("store", "[ ! -e broken.out ]"), blocks_release=True, area=("store",)),
        replace(counting_step("page"), blocks_release=True, area=("page",)),
        counting_step("search", "false"),
    ]


@pytest.mark.parametrize(
    ("edited", "repeated"),
    [
        ("LICENSE", ["unit"]),
        ("store/log.py", ["unit", "store"]),
        ("requirements.lock", ["unit", "store", "page"]),
        ("orchestrator/version.py", ["unit", "store", "page"]),
        ("orchestrator/store/raft/node.py", ["unit", "store", "page"]),
        ("tests/policy/wire_format.txt", ["unit", "store", "page"]),
    ],
)
def test_a_fix_repeats_ci_and_the_steps_of_its_area_unless_it_makes_a_new_candidate(run, edited, repeated):
    steps, candidate = build_release_steps(), commit_file("source.py")
    assert run(*steps, suite="ci")[0] == 0
    assert re.findall(r"(\w+) +missing", run(*steps, suite="release", arguments=["--list"])[1]) == ["store", "page"]
    assert run(*steps, suite="release")[0] == 0
    assert read_runs() == ["unit", "store", "page"]
    commit_file(edited)
    commit = commit_file("README.md")
    status, output = run(*steps, suite="release")
    assert status == 0
    assert f"Commit {commit} has passed the release check" in output
    assert read_runs()[3:] == repeated
    summary = dict(re.findall(r"^(\w+) +passed +\d+ +(\w{8})$", output, re.MULTILINE))
    assert summary == {name: (commit if name in repeated else candidate)[:8] for name in ("unit", "store", "page")}
    assert "release check" not in run(*steps, suite="release", arguments=["unit"])[1]


def test_a_fix_repeats_a_step_that_has_failed_since_its_last_pass(run):
    steps = build_release_steps()
    assert run(*steps, suite="release")[0] == 0
    commit_file("bug.py")
    Path("broken.out").touch()
    assert run(*steps, suite="release", arguments=["--restart", "store"])[0] == 1
    commit_file("fix.py")
    Path("broken.out").unlink()
    assert run(*steps, suite="release")[0] == 0
    assert read_runs()[4:] == ["unit", "store"]


def test_only_a_pass_in_ci_counts_for_a_release(run, monkeypatch):
    commit_file("source.py")
    step = replace(counting_step("a", 'echo "$CI" >> runs.out'), suite="ci")
    for suite in ("ci", "ci", "release", "release"):
        monkeypatch.setenv("CI", "false")
        assert run(step, suite=suite)[0] == 0
    assert read_runs() == ["a", "false", "a", "true"]


def test_a_selection_of_tests_is_no_pass_of_the_step(run, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("PYTEST_ADDOPTS", "-k few")
        run(counting_step("a"))
        assert "Unset the variables" in run(counting_step("a"), suite="release")[1]
    run(counting_step("a"))
    assert len(read_runs()) == 2


def test_the_results_can_be_copied_to_another_checkout(run, tmp_path_factory, monkeypatch):
    commit_file("source.py")
    run(counting_step("a"))
    clone = tmp_path_factory.mktemp("clone")
    subprocess.run(["git", "clone", "--quiet", ".", clone], check=True)
    shutil.copytree(".cache/steps/results", clone / ".cache/steps/results")
    monkeypatch.chdir(clone)
    assert run(counting_step("a"))[0] == 0
    assert not Path("runs.out").exists()


def test_a_group_of_files_resumes_with_the_files_that_did_not_pass(run, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2]))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    for name, check in (("a", "pass"), ("b", "assert os.path.exists('fixed.out')"), ("c", "pytest.skip('no tool')")):
        Path(f"test_{name}.py").write_text(
            f"import os, pytest\ndef test(): os.system('echo {name} >>runs.out'); {check}"
        )
    commit_file("source.py")
    step = Step("group", "full", "python -m tests.support.resume '' test_b.py test_a.py")
    assert run(step)[0] == 1
    Path("fixed.out").touch()
    assert re.search(r"group +passed +\d+ +2 ", run(step)[1])
    assert read_runs() == ["b", "a", "b"]
    assert run(step, arguments=["--restart"])[0] == 0
    assert read_runs()[3:] == ["b", "a"]
    assert re.search(r"not run .* skipped in test_c.py", run(Step("other", "full", f"{step.command} test_c.py"))[1])


def test_the_release_check_runs_four_of_its_own_steps_at_a_time(run):
    commit_file("source.py")
    meet = 'echo >> runs.out; until [ "$(wc -l < runs.out)" = 4 ]; do sleep 0.01; done'
    assert run(*(Step(name, "release", meet, timeout_seconds=30) for name in "abcd"))[0] == 0


def test_the_release_check_passes_only_on_an_unchanged_commit(run):
    commit_file("source.py")
    step = replace(counting_step("edit", "touch new.py"), suite="release")
    for message in ("has changed during the run", "Commit or remove the changes"):
        status, output = run(step)
        assert status == 1
        assert message in output
    Path("new.py").unlink()
    assert run(step)[0] == 1
    assert read_runs() == ["edit", "edit"]


def test_an_interrupted_run_resumes_with_the_steps_that_did_not_pass(run):
    interrupt_once = "[ -e once.out ] || { touch once.out; kill -TERM $PPID; sleep 6000; }"
    steps = [counting_step("a"), counting_step("b", "[ -e once.out ]"), counting_step("c", interrupt_once)]
    status, output = run(*steps, counting_step("d"))
    assert status == 130
    assert re.search(r"\nc +not run .* interrupted\nd +not run .* interrupted\n", output)
    status, output = run(*steps, counting_step("d"))
    assert status == 0
    assert output.endswith("\n4 passed, 0 failed\n")
    assert read_runs() == ["a", "b", "c", "b", "c", "d"]


def test_a_signal_that_reaches_the_thread_of_a_lane_interrupts_the_run(run, monkeypatch):
    run_step = Executor.run_step

    def signal_this_thread(executor, step, progress):
        run_step(executor, counting_step("first"), progress)  # Meanwhile the main thread begins to wait.
        signal.raise_signal(signal.SIGTERM)
        return run_step(executor, step, progress)

    monkeypatch.setattr(Executor, "run_step", signal_this_thread)
    status, output = run(Step("a", "full", "sleep 6000", timeout_seconds=60))
    assert status == 130
    assert re.search(r"\na +not run .* interrupted\n", output)


def test_a_passed_step_runs_again_only_after_a_change_or_with_restart(run):
    step = counting_step("a")
    run(step)
    run(step)
    assert len(read_runs()) == 1
    commit_file("source.py")
    run(step)
    assert len(read_runs()) == 2
    run(step, arguments=["--restart"])
    assert len(read_runs()) == 3


def test_a_working_tree_with_changes_neither_uses_nor_stores_a_pass(run):
    run(counting_step("a"))
    Path("source.py").touch()
    run(counting_step("a"), counting_step("b"))
    Path("source.py").unlink()
    run(counting_step("a"), counting_step("b"))
    assert read_runs() == ["a", "a", "b", "b"]


def test_concurrent_runs_keep_the_results_of_each_other(run):
    program = "from tools.runner.command import Step, main; main([Step('inner', 'full', 'true')], ['full'])"
    outer = counting_step("outer", f'PYTHONPATH={Path(__file__).parents[2]} python -c "{program}"')
    assert run(outer)[0] == 0
    assert "0 steps to run, 2 passed earlier" in run(outer, Step("inner", "full", "true"))[1]
    assert read_runs() == ["outer"]


def test_a_step_that_fails_after_a_restart_no_longer_counts_as_passed(run):
    step = counting_step("a", "[ ! -e broken.out ]")
    assert run(step)[0] == 0
    Path("broken.out").touch()
    assert run(step, arguments=["--restart"])[0] == 1
    assert run(step)[0] == 1


def test_names_select_steps_and_an_unknown_name_is_an_error(run):
    steps = [counting_step(name) for name in ("slow-a", "slower", "slow-b")]
    run(*steps, arguments=["slow"])
    assert read_runs() == ["slow-a", "slow-b"]
    with pytest.raises(SystemExit, match="2"):
        run(*steps, arguments=["slow", "fast"])


def test_two_steps_run_side_by_side(run):
    subprocess.run(["mkfifo", "pipe.out"], check=True)
    writer = Step("writer", "ci", "echo > pipe.out", serial=True, timeout_seconds=30)
    assert run(writer, Step("reader", "ci", "cat pipe.out", timeout_seconds=30))[0] == 0


def test_serial_steps_never_overlap(run):
    steps = [Step(name, "ci", "flock --nonblock lock.out sleep 0.1", serial=True) for name in "abc"]
    assert run(*steps)[0] == 0


def test_an_isolated_step_and_a_background_step_with_a_lower_priority_run_beside_two_others(run):
    meet = 'echo >> runs.out; until [ "$(wc -l < runs.out)" = 4 ]; do sleep 0.01; done; nice'
    steps = [
        Step(name, "ci", meet, timeout_seconds=30, background=name == "c", isolated=name == "d") for name in "abcd"
    ]
    assert run(*steps)[0] == 0
    niceness = [int(Path(f".cache/steps/ci/{name}.log").read_text()) for name in "ac"]
    assert niceness == [os.nice(0), min(os.nice(0) + 7, 19)]
