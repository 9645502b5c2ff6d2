"""Tests of launcher.py. Its task takes ten minutes, which pass in seconds."""

import pytest
from launcher import TaskFailed, run_task

from podium import Behaviour, Rule

TASK = Behaviour(run_seconds=600, log_lines=("started",), timed_lines=((590, "done"),))
pytestmark = [pytest.mark.cluster(clock="auto", behaviours=[Rule(TASK)]), pytest.mark.usefixtures("kubeconfig")]


def test_a_successful_task_returns_its_log():
    assert run_task("task:1") == ["started", "done"]


def test_a_failure_names_the_exit_code(cluster):
    cluster.behave(Rule(Behaviour(run_seconds=5, exit_code=3)))
    with pytest.raises(TaskFailed, match="exit code 3"):
        run_task("task:1")


@pytest.mark.parametrize(
    ("effect", "reason"), [("oom-kill", "OOMKilled"), ("evict", "Evicted"), ("kill-node", "deleted")]
)
def test_an_interrupted_task_fails(cluster, effect, reason):
    cluster.faults.fail_pod(effect, after=5)
    with pytest.raises(TaskFailed, match=reason):
        run_task("task:1")


def test_a_missing_image_fails_the_task(cluster):
    cluster.faults.fail_pull("task:*")
    with pytest.raises(TaskFailed, match="image is missing"):
        run_task("task:1")


def test_a_cut_log_loses_no_line(cluster):
    cluster.faults.fail_pod("cut-streams", after=5)
    assert run_task("task:1") == ["started", "done"]
    assert cluster.faults.counts["cut-streams"] == 1
