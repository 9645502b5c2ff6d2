from typing import Any

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import pods


def pod(name: str, phase: str = "Running", ready: str = "True", **metadata: Any) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "namespace": "default", **metadata},
        "spec": {"initContainers": [{"name": "init"}], "containers": [{"name": "main"}, {"name": "side"}]},
        "status": {"phase": phase, "conditions": [{"type": "Ready", "status": ready}]},
    }


def test_a_ready_pod_is_preferred_to_one_that_starts_or_terminates() -> None:
    candidates = [pod("d", deletionTimestamp="x"), pod("c", "Pending"), pod("b", ready="False"), pod("a2"), pod("a1")]
    assert [entry["metadata"]["name"] for entry in sorted(candidates, key=pods.rank_pod)] == ["a1", "a2", "b", "c", "d"]


def test_the_annotated_container_is_the_default() -> None:
    annotated = pod("a", annotations={pods.DEFAULT_CONTAINER_ANNOTATION: "side"})
    assert pods.select_container(annotated, "") == "side"


def test_the_first_container_is_the_default_and_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    assert pods.select_container(pod("a"), "") == "main"
    assert "out of: main, side" in capsys.readouterr().err


def test_an_unknown_container_is_refused_with_the_known_ones() -> None:
    with pytest.raises(CommandError, match="no container 'x'; it has init, main, side"):
        pods.select_container(pod("a"), "x")
