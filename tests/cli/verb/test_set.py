from argparse import Namespace
from typing import Any

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.set import (
    build_containers_patch,
    build_env_patch,
    build_image_patch,
    build_resources_patch,
    find_template_path,
    get_nested,
)

POD = {"spec": {"containers": [{"name": "web"}, {"name": "log"}], "initContainers": [{"name": "init"}]}}


def build_patch(change: Any, changes: dict[str, str | None], **options: str) -> Any:
    arguments = {"containers": "*", "limits": "", "requests": "", **options}
    return build_containers_patch(POD, change, changes, "deployment.apps/web", Namespace(**arguments))


def test_an_image_is_set_by_the_name_of_its_container_or_for_all() -> None:
    assert build_patch(build_image_patch, {"log": "log:2"}) == {"containers": [{"name": "log", "image": "log:2"}]}
    assert build_patch(build_image_patch, {"*": "x:2", "web": "web:2"}) == {
        "containers": [{"name": "web", "image": "web:2"}, {"name": "log", "image": "x:2"}],
        "initContainers": [{"name": "init", "image": "x:2"}],
    }
    with pytest.raises(CommandError, match=r"deployment.apps/web has no container nope; it has web, log, init"):
        build_patch(build_image_patch, {"nope": "x", "web": "web:2"})
    for wrong in ({}, {"web": None}, {"web": ""}):
        with pytest.raises(CommandError, match="expected CONTAINER=IMAGE"):
            build_patch(build_image_patch, wrong)


def test_a_variable_is_set_or_removed() -> None:
    [web] = build_patch(build_env_patch, {"A": "1", "B": None}, containers="w*")["containers"]
    assert web == {
        "name": "web",
        "env": [{"name": "A", "value": "1", "valueFrom": None}, {"name": "B", "$patch": "delete"}],
    }


def test_limits_are_set_for_the_chosen_containers() -> None:
    limits = {"name": "log", "resources": {"limits": {"cpu": "1", "memory": "1Gi"}}}
    assert build_patch(build_resources_patch, {}, containers="log", limits="cpu=1,memory=1Gi") == {
        "containers": [limits]
    }
    with pytest.raises(CommandError, match="expected --limits or --requests"):
        build_patch(build_resources_patch, {})


def test_each_kind_has_its_template_at_its_place() -> None:
    job = {"kind": "CronJob", "spec": {"jobTemplate": {"spec": {"template": POD}}}}
    for obj in ({"kind": "Pod", **POD}, {"kind": "Deployment", "spec": {"template": POD}}, job):
        assert get_nested(obj, find_template_path(obj, "x"))["spec"] == POD["spec"]
    with pytest.raises(CommandError, match="service/web has no containers"):
        find_template_path({"kind": "Service", "spec": {"ports": []}}, "service/web")
