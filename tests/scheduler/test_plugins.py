"""Plugins of users: the example, installed as in its pyproject and configured by its YAML."""

import importlib.util
import random
import sys
import tomllib
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import yaml

from orchestrator.scheduler.configuration import SchedulerConfiguration, default_configuration, read
from orchestrator.scheduler.cycle import SchedulingRun
from orchestrator.scheduler.errors import ConfigurationError
from orchestrator.scheduler.framework import Filter, Profile, Score
from orchestrator.scheduler.node_info import read_node_info
from orchestrator.scheduler.profiles.builder import build_profiles
from orchestrator.scheduler.profiles.installed_plugins import ENTRY_POINTS, PluginLoaders
from orchestrator.scheduler.shape import shape_of
from orchestrator.scheduler.snapshot import Snapshot

EXAMPLE = Path(__file__).parents[2] / "examples" / "scheduler"


def example_plugin_loaders() -> PluginLoaders:
    """The entry points that ``importlib.metadata`` finds once the example is installed."""
    spec = importlib.util.spec_from_file_location("placement_plugins", EXAMPLE / "placement_plugins.py")
    assert spec is not None
    assert spec.loader is not None
    module = sys.modules.setdefault("placement_plugins", importlib.util.module_from_spec(spec))
    spec.loader.exec_module(module)
    project = tomllib.loads((EXAMPLE / "pyproject.toml").read_text())["project"]
    entries = project["entry-points"][ENTRY_POINTS]
    return {name: partial(getattr, module, value.partition(":")[2]) for name, value in entries.items()}


def example_configuration() -> SchedulerConfiguration:
    return read(yaml.safe_load((EXAMPLE / "scheduler.yaml").read_text()), example_plugin_loaders())


def node(name: str, **labels: str) -> dict[str, Any]:
    status = {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"}}
    return {"metadata": {"name": name, "labels": labels}, "status": status}


def place_one_pod(profile: Profile, nodes: list[dict[str, Any]], **labels: str) -> tuple[list[str], str]:
    snapshot = Snapshot()
    for manifest in nodes:
        snapshot.set_node(read_node_info(manifest))
    spec = {"containers": [{"image": "x", "resources": {"requests": {"cpu": "1"}}}]}
    run = SchedulingRun(snapshot, shape_of(spec, "default", labels, None), profile, random.Random(1))
    return [snapshot.names[column] for column in run.place(1)], run.diagnosis.message()


def test_an_installed_plugin_is_part_of_the_default_profile() -> None:
    (profile,) = build_profiles(default_configuration(example_plugin_loaders()))
    assert profile.filters[-1].name == "Licenses"
    assert [(weighted.plugin.name, weighted.weight) for weighted in profile.scores][-1] == ("QuietNodes", 2)


def test_a_filter_of_a_user_keeps_pods_off_nodes_in_its_own_words() -> None:
    (profile,) = build_profiles(default_configuration(example_plugin_loaders()))
    cad = {"example.com/license": "cad"}
    assert place_one_pod(profile, [node("a"), node("b", **cad)], **cad)[0] == ["b"]
    placed, message = place_one_pod(profile, [node("a"), node("b")], **cad)
    assert not placed
    assert message == "0/2 nodes are available: 2 node(s) had no cad license."


def test_a_score_of_a_user_gets_its_arguments_and_its_weight_from_the_profile() -> None:
    default, packing = build_profiles(example_configuration())
    quiet = next(weighted for weighted in default.scores if weighted.plugin.name == "QuietNodes")
    assert quiet.weight == 5
    nodes = [node("loud"), node("quiet", **{"example.com/decibel": "3"}), node("louder")]
    assert place_one_pod(default, nodes)[0] == ["quiet"]
    assert "QuietNodes" not in [weighted.plugin.name for weighted in packing.scores]


def test_a_plugin_that_is_neither_filter_nor_score_is_refused() -> None:
    configuration = default_configuration({"Odd": lambda: dict})
    with pytest.raises(ConfigurationError, match="plugin Odd: expected a Filter or Score class"):
        build_profiles(configuration)


def test_a_plugin_must_bear_the_name_of_its_entry_point() -> None:
    configuration = default_configuration({"Other": example_plugin_loaders()["Licenses"]})
    with pytest.raises(ConfigurationError, match="expected a class whose name is 'Other'"):
        build_profiles(configuration)


def test_a_score_is_not_taken_for_a_filter() -> None:
    document = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"plugins": {"filter": {"enabled": [{"name": "QuietNodes"}]}}}],
    }
    with pytest.raises(ConfigurationError, match="expected a Filter, found QuietNodes"):
        build_profiles(read(document, example_plugin_loaders()))


def test_the_interface_is_two_classes() -> None:
    assert Filter.__abstractmethods__ == {"blocks"}
    assert Score.__abstractmethods__ == {"score"}
