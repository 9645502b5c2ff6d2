"""The daemon's start imports no module that only some clusters need."""

import importlib
import pkgutil
import subprocess
import sys

import pytest

from orchestrator import Cluster
from orchestrator.api import groups, pem_validation
from orchestrator.api.rules import find_rules

LOADED_ON_DEMAND = (
    "orchestrator.api.cel.compiler",
    "orchestrator.api.custom.formats",
    "orchestrator.api.groups.apps",
    "orchestrator.api.groups.batch",
    "orchestrator.apiserver.streaming.ports",
    "orchestrator.client.https",
    "orchestrator.embedding.cluster",
    "cryptography",
    "numpy",
)
IMPORT_COMPONENTS = """
import sys
import orchestrator.controllers.framework.standalone, orchestrator.daemon.process, orchestrator.embedding.daemon
from orchestrator.controllers.registry import CONTROLLERS
[entry.controller for entry in CONTROLLERS]
print(*sys.modules)
"""


@pytest.mark.slow
def test_the_components_of_a_daemon_import_no_module_that_is_loaded_on_demand():
    modules = subprocess.check_output([sys.executable, "-c", IMPORT_COMPONENTS], text=True).split()
    assert set(LOADED_ON_DEMAND).intersection(modules) == set()


def test_the_rules_of_every_group_module_are_found():
    for entry in pkgutil.walk_packages(groups.__path__, f"{groups.__name__}."):
        for rules in getattr(importlib.import_module(entry.name), "RULES", ()):
            assert find_rules(rules.group, rules.kind).columns is rules.columns, entry.name


def test_the_trust_bundle_of_the_cluster_is_published_without_cryptography(monkeypatch):
    parsed_texts = []
    monkeypatch.setattr(pem_validation, "parse_certificates", lambda text: parsed_texts.append(text) or [])
    with Cluster.start(nodes=0, serve=True) as cluster:
        cluster.settle()
        assert cluster.list("clustertrustbundles")
    assert parsed_texts == []
