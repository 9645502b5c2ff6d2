"""Tests whose notices do not fail a strict run that deselects ``test_deselected``."""

import pytest

from podium import Behaviour, Rule

pytestmark = pytest.mark.cluster(nodes=1, behaviours=[Rule(Behaviour(exit_code=1), image="of-mark")])
RULES = [Rule(Behaviour(exit_code=2), image="of-constant")]
OPERATOR = """
import kopf
from kubernetes import client, config

@kopf.on.create("secrets", backoff=0.01)
def copy_secret(retry, patch, **_):
    if retry == 0:
        config.load_kube_config()
        client.CoreV1Api().list_node()
    if retry == 1:
        raise kopf.TemporaryError("deliberate", delay=0.01)
    if retry == 2:
        raise KeyError("size")
    patch.metadata.labels["done"] = "yes"
"""


def test_deselected():
    pass


def test_shared_rules(cluster):
    cluster.behave(*RULES)


@pytest.mark.parametrize("end", [pytest.skip, pytest.xfail, pytest.param(pytest.fail, marks=pytest.mark.xfail)])
def test_an_early_end(cluster, end):
    cluster.behave(Rule(Behaviour(exit_code=3), image="own"))
    cluster.faults.refuse(500, "nobody")
    end("not today")


def test_an_operator_with_exceptions(cluster, beside, tmp_path):
    (tmp_path / "copier.py").write_text(OPERATOR)
    beside.kopf(tmp_path / "copier.py")
    cluster.faults.refuse(403, "podium-admin", path="nodes", times=1)
    cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}})
    cluster.wait("secret/a", lambda secret: secret.metadata.labels.done)
