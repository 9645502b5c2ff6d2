from typing import Any

import pytest

from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.space import NamespaceClient
from tests.operators.tekton import SHELL, install

pytestmark = pytest.mark.operators
GROUP = "tekton.dev/v1"


@pytest.fixture(scope="module", autouse=True)
def installed(cluster: Daemon) -> None:
    install(cluster)


def task(script: str, **spec: Any) -> dict[str, Any]:
    return {"steps": [{"name": "run", "image": SHELL, "script": f"#!/bin/sh\nset -e\n{script}\n"}], **spec}


def test_a_pipeline_passes_results_and_files_from_task_to_task(space: NamespaceClient) -> None:
    files = {"workspaces": [{"name": "files"}]}
    make = task("echo -n 42 > $(results.answer.path); echo made > $(workspaces.files.path)/made", **files)
    show = task("echo got $(params.answer); cat $(workspaces.files.path)/made", **files, params=[{"name": "answer"}])
    shared = [{"name": "files", "workspace": "files"}]
    tasks = [
        {"name": "make", "taskSpec": {**make, "results": [{"name": "answer"}]}, "workspaces": shared},
        {
            "name": "show",
            "taskSpec": show,
            "workspaces": shared,
            "params": [{"name": "answer", "value": "$(tasks.make.results.answer)"}],
        },
    ]
    claim = {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}
    spec = {
        "pipelineSpec": {"tasks": tasks, **files},
        "workspaces": [{"name": "files", "volumeClaimTemplate": claim}],
    }
    space.apply({"apiVersion": GROUP, "kind": "PipelineRun", "metadata": {"name": "run"}, "spec": spec})
    space("wait", "--for=condition=Succeeded", "pipelinerun/run", "--timeout=240s", timeout=250)
    assert space("logs", "-l", "tekton.dev/pipelineTask=show", "-c", "step-run") == "got 42\nmade\n"


def test_its_webhook_refuses_a_task_without_steps(space: NamespaceClient) -> None:
    with pytest.raises(CommandFailed, match=r"missing field\(s\): spec.steps"):
        space.apply({"apiVersion": GROUP, "kind": "Task", "metadata": {"name": "empty"}, "spec": {}})
