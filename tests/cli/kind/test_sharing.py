"""``podium kind`` takes kind's command lines, and says what its nodes share with the machine."""

import argparse

import pytest

from orchestrator.apiserver.admission.shared_machine import list_warnings
from orchestrator.cli import kind
from orchestrator.cli.main import parse_arguments

MOUNTS = {"first": ["/data", "/models"], "second": ["/data"]}


@pytest.mark.parametrize(
    "line",
    [
        "--name get -q --retain create cluster",
        "-q create --retain -n get cluster",
        "-v 1 --name=get create --wait 1m cluster --retain -q",
    ],
)
def test_flags_may_stand_before_and_between_the_words_of_a_command(line):
    kind.arguments(parser := argparse.ArgumentParser())
    options = parse_arguments(parser, line.split())
    assert (options.verb, options.name, options.quiet, options.retain) == ("create", "get", True, True)


@pytest.mark.parametrize(
    ("path", "read_only", "node", "count"),
    [
        ("/etc", False, "", 1),
        ("/etc", True, "", 0),
        ("/data/db", False, "", 0),
        ("/database", False, "", 1),
        ("/models", False, "", 1),
        ("/models", False, "first", 0),
        ("/var/log/", False, "", 0),
        ("/var/log/app", False, "", 1),
    ],
)
def test_only_a_writable_path_of_the_machine_gets_a_warning(path, read_only, node, count):
    containers = [{"volumeMounts": [{"name": "files", "readOnly": read_only}]}]
    spec = {"nodeName": node, "initContainers": containers, "volumes": [{"name": "files", "hostPath": {"path": path}}]}
    assert len(list(list_warnings(MOUNTS, "Deployment", {"spec": {"template": {"spec": spec}}}))) == count


def test_a_persistent_volume_on_the_machine_gets_a_warning():
    [warning] = list_warnings(MOUNTS, "PersistentVolume", {"spec": {"local": {"path": "/mnt"}}})
    assert warning.startswith("spec.local: pods can write to '/mnt' of your own machine")


@pytest.mark.parametrize(("mounts", "count"), [(MOUNTS, 1), ({"only": []}, 0)])
def test_the_host_network_gets_a_warning_with_several_nodes(mounts, count):
    assert len(list(list_warnings(mounts, "Pod", {"spec": {"hostNetwork": True}}))) == count
