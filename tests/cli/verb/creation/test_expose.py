from argparse import Namespace
from typing import Any

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.creation.expose import build_service

POD = {"containers": [{"ports": [{"containerPort": 8080}, {"containerPort": 53, "protocol": "UDP"}]}]}
DEPLOYMENT = {
    "kind": "Deployment",
    "metadata": {"name": "web", "labels": {"team": "shop"}},
    "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": {"spec": POD}},
}


def make_options(**overrides: Any) -> Namespace:
    defaults = {
        "port": 0,
        "target_port": "",
        "protocol": "",
        "name": "",
        "type": "",
        "selector": "",
        "labels": "",
        "cluster_ip": "",
    }
    return Namespace(**{**defaults, **overrides})


def test_the_containers_ports_are_taken_and_named_when_several() -> None:
    service = build_service(DEPLOYMENT, "deployment.apps/web", make_options())
    assert service["spec"]["selector"] == {"app": "web"}
    assert service["spec"]["ports"] == [
        {"name": "port-1", "port": 8080, "protocol": "TCP", "targetPort": 8080},
        {"name": "port-2", "port": 53, "protocol": "UDP", "targetPort": 53},
    ]


def test_the_target_port_may_be_a_name() -> None:
    service = build_service(DEPLOYMENT, "deployment.apps/web", make_options(port=80, target_port="http", name="front"))
    assert service["metadata"] == {"name": "front", "labels": {"team": "shop"}}
    assert service["spec"]["ports"] == [{"port": 80, "protocol": "TCP", "targetPort": "http"}]


def test_a_missing_selector_or_port_names_the_option_that_sets_it() -> None:
    pod = {"kind": "Pod", "metadata": {"name": "a"}, "spec": {"containers": []}}
    with pytest.raises(CommandError, match="--selector"):
        build_service(pod, "pod/a", make_options())
    with pytest.raises(CommandError, match="--port"):
        build_service(pod, "pod/a", make_options(selector="a=b"))
