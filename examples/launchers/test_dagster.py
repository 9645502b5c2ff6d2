"""Tests of an asset that Dagster Pipes computes in a pod. The pod reports its results through its log."""

import json

import dagster
import pytest
from dagster_k8s import PipesK8sClient
from dagster_k8s.client import DagsterK8sError
from kubernetes.client import ApiException

from podium import Behaviour, Rule


def format_message(method, **params):
    return json.dumps({"__dagster_pipes_version": "0.1", "method": method, "params": params})


ROWS = {"rows": {"raw_value": 7, "type": "int"}}
RESULT = format_message("report_asset_materialization", asset_key="orders", data_version=None, metadata=ROWS)
LOG = ((0, format_message("opened", extras={})), (3599, RESULT), (3599, format_message("closed")))
TASK = Behaviour(run_seconds=3600, timed_lines=LOG)
pytestmark = [pytest.mark.cluster(clock="auto", behaviours=[Rule(TASK)]), pytest.mark.usefixtures("kubeconfig")]


@dagster.asset
def orders(context):
    return PipesK8sClient(poll_interval=0.2).run(context=context, image="orders:1").get_materialize_result()


def count_rows():
    return dagster.materialize([orders]).asset_materializations_for_node("orders")[0].metadata["rows"].value


def test_a_successful_run_returns_its_metadata():
    assert count_rows() == 7


def test_a_failure_shows_the_log(cluster):
    cluster.behave(Rule(Behaviour(run_seconds=5, exit_code=3, error_lines=("no such table",))))
    with pytest.raises(DagsterK8sError, match="no such table"):
        count_rows()


@pytest.mark.parametrize("effect", ["oom-kill", "evict", "kill-node"])
def test_an_interrupted_run_fails(cluster, effect):
    cluster.faults.fail_pod(effect, after=1800)
    with pytest.raises((DagsterK8sError, ApiException)):  # Dagster may give up on the log before it reads the status.
        count_rows()
    assert cluster.faults.counts[effect] == 1


def test_a_missing_image_fails_the_run(cluster):
    cluster.faults.fail_pull("orders:*")
    with pytest.raises(DagsterK8sError, match=r"ErrImagePull|ImagePullBackOff"):
        count_rows()


def test_a_cut_log_loses_no_metadata(cluster):
    cluster.faults.fail_pod("cut-streams", after=5)
    assert count_rows() == 7
    assert cluster.faults.counts["cut-streams"] == 1
