"""The example manifests, applied as they are shipped."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.e2e.space import NamespaceClient

pytestmark = [pytest.mark.e2e, pytest.mark.nightly_except("docker")]

EXAMPLES = Path(__file__).parents[2] / "examples"


def apply_example(space: NamespaceClient, name: str) -> None:
    text = (EXAMPLES / f"{name}.yaml").read_text()
    space.apply(*[document for document in yaml.safe_load_all(text) if document])


def get_job_status(space: NamespaceClient, name: str) -> dict[str, Any]:
    status: dict[str, Any] = space.json("get", "job", name)["status"]
    return status


def test_jobs_run_to_completion_or_fail_as_they_say(space: NamespaceClient) -> None:
    apply_example(space, "batch")
    space("wait", "--for=condition=complete", "job/indexed", "--timeout=60s")
    assert get_job_status(space, "indexed")["completedIndexes"] == "0-2"
    lines = {space("logs", pod["metadata"]["name"]).strip() for pod in list_job_pods(space, "indexed")}
    assert lines == {"part 0", "part 1", "part 2"}
    space("wait", "--for=condition=failed", "job/failing", "--timeout=60s")
    reasons = {
        condition["type"]: condition.get("reason") for condition in get_job_status(space, "failing")["conditions"]
    }
    assert reasons["Failed"] == "BackoffLimitExceeded"


def list_job_pods(space: NamespaceClient, name: str) -> list[Any]:
    pods: list[Any] = space.json("get", "pods", "-l", f"batch.kubernetes.io/job-name={name}")["items"]
    return pods


def test_a_cron_job_makes_a_job_that_it_owns(space: NamespaceClient) -> None:
    """By hand, so that the test need not wait for the next minute; schedules are tested in virtual time."""
    apply_example(space, "batch")
    # If a minute begins during the test, the scheduled Job must not displace this Job from the history.
    space("patch", "cronjob/minutely", "--patch", '{"spec": {"successfulJobsHistoryLimit": 5}}')
    space("create", "job", "now", "--from=cronjob/minutely")
    space("wait", "--for=condition=complete", "job/now", "--timeout=60s")
    owner = space.json("get", "job", "now")["metadata"]["ownerReferences"][0]
    assert (owner["kind"], owner["name"]) == ("CronJob", "minutely")


def test_a_stateful_set_keeps_names_and_data(space: NamespaceClient) -> None:
    apply_example(space, "storage")
    space.rolled_out("ledger", "statefulset")
    assert [pod["metadata"]["name"] for pod in space.pods("ledger")] == ["ledger-0", "ledger-1"]
    claims = space.json("get", "pvc")["items"]
    assert {claim["status"]["phase"] for claim in claims} == {"Bound"}
    read = "cat ${PODIUM_ROOT:-}/data/names"
    assert space.wait("what it wrote", lambda: space.exec("ledger-1", read)) == "ledger-1\n"
    uid = space.json("get", "pod", "ledger-1")["metadata"]["uid"]
    space("delete", "pod", "ledger-1")

    def has_new_pod_with_same_claim() -> bool:
        pod = space.json("get", "pod", "ledger-1")
        return bool(pod["metadata"]["uid"] != uid and space.exec("ledger-1", read) == "ledger-1\nledger-1\n")

    space.wait("the same claim under the same name", has_new_pod_with_same_claim)


def test_a_daemon_set_runs_on_every_node_and_updates(space: NamespaceClient) -> None:
    apply_example(space, "agent")
    space.rolled_out("agent", "daemonset")
    nodes = {node["metadata"]["name"] for node in space.json("get", "nodes")["items"]}
    assert {pod["spec"]["nodeName"] for pod in space.pods("agent")} == nodes
    space("set", "env", "daemonset/agent", "COLOUR=blue")
    space.rolled_out("agent", "daemonset")
    container = space.pods("agent")[0]["spec"]["containers"][0]
    assert container["env"] == [{"name": "COLOUR", "value": "blue"}]


@pytest.mark.nightly
def test_load_brings_replicas(space: NamespaceClient) -> None:
    apply_example(space, "scaling")
    space.rolled_out("busy")
    space.wait("the autoscaler", lambda: space.json("get", "deployment", "busy")["spec"]["replicas"] == 2, 90)
    status = space.json("get", "hpa", "busy")["status"]
    assert status["desiredReplicas"] == 2
    assert status["currentMetrics"][0]["resource"]["current"]["averageUtilization"] > 50
    assert "busy-" in space("top", "pods")


def test_configuration_reaches_the_program(space: NamespaceClient) -> None:
    apply_example(space, "configuration")
    space.ready("reader")
    space.wait("its words", lambda: space("logs", "reader") == "colour blue\nblue\n")


def test_crashes_and_failed_probes_are_answered_by_restarts(space: NamespaceClient) -> None:
    apply_example(space, "healing")
    space.wait("the crasher's restart", lambda: space.restarts("crasher") >= 1)
    space.wait("the stuck one's restart", lambda: space.restarts("stuck") >= 1)
    space.told("Unhealthy")
