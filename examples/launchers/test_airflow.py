"""Tests of a task with Airflow's KubernetesPodOperator. They need neither a scheduler nor a database."""

from unittest.mock import Mock

import pytest
from airflow.providers.cncf.kubernetes.operators.pod import KubernetesPodOperator
from airflow.sdk.exceptions import AirflowException

from podium import Behaviour, Rule

TASK = Behaviour(run_seconds=3600, log_lines=("epoch 1",))
pytestmark = [pytest.mark.cluster(clock="auto", behaviours=[Rule(TASK)]), pytest.mark.usefixtures("kubeconfig")]


def run_task(**options):
    task = KubernetesPodOperator(task_id="train", image="train:1", kubernetes_conn_id=None, in_cluster=False, **options)
    instance = Mock(dag_id="models", task_id="train", map_index=-1, try_number=1, stats_tags={})
    return task.execute({"ti": instance, "run_id": "test", "dag": Mock(dag_id="models")})


def test_a_successful_task_returns_its_xcom_value(cluster):
    sidecar = Behaviour(commands=lambda command: (0, '{"loss": 0.1}' if "return.json" in command[-1] else ""))
    cluster.behave(Rule(sidecar, image="alpine*"), Rule(TASK))
    assert run_task(do_xcom_push=True) == {"loss": 0.1}


def test_a_failure_names_the_exit_code(cluster):
    cluster.behave(Rule(Behaviour(run_seconds=5, exit_code=3)))
    with pytest.raises(AirflowException, match="'exit_code': 3"):
        run_task()


@pytest.mark.parametrize(
    ("effect", "reason"), [("oom-kill", "OOMKilled"), ("evict", "Evicted"), ("kill-node", "returned a failure")]
)
def test_an_interrupted_task_fails(cluster, effect, reason):
    cluster.faults.fail_pod(effect, after=1800)
    with pytest.raises(AirflowException, match=reason):
        run_task()


def test_a_missing_image_fails_the_task(cluster):
    cluster.faults.fail_pull("train:*")
    with pytest.raises(AirflowException, match="returned a failure") as failure:
        run_task()
    assert "manifest unknown" in str(failure.value.__context__)


@pytest.mark.cluster(clock="real")  # Airflow resumes a log by its own clock.
def test_a_cut_log_is_resumed(cluster):
    cluster.behave(Rule(Behaviour(run_seconds=20, log_lines=("epoch 1",), timed_lines=((19, "epoch 2"),))))
    cluster.faults.fail_pod("cut-streams", after=1)
    formatter = Mock(return_value="")
    run_task(log_formatter=formatter)
    formatter.assert_called_with("base", "epoch 2\n")
    assert cluster.faults.counts["cut-streams"] == 1
