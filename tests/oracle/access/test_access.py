"""Podium serves no request that kube-apiserver refused. ``make oracle-access`` sends more than this sample."""

import zlib

import pytest

from orchestrator.apiserver import resource_lookup
from orchestrator.apiserver.http import resolution
from orchestrator.apiserver.registry.kinds import KindChecks
from tests.oracle.access.callers import OWNER
from tests.oracle.access.compare import replay_on_podium
from tests.oracle.access.matrix import USUAL, WRONG_SCOPE

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


def is_sampled(row, caller):
    """The callers that come closest to a permission that they lack, and one in a hundred of the other requests."""
    closest_callers = {USUAL: f"only {row.operation.verb}", WRONG_SCOPE: OWNER}
    return caller.name == closest_callers.get(row.form) or zlib.crc32(f"{row.name} {caller.name}".encode()) % 100 == 0


def find_holes(directory, plural):
    def is_selected(row, caller):
        is_tried = row.endpoint.plural == plural and row.operation.name.startswith(("get", "create"))
        return is_tried and is_sampled(row, caller)

    return {result.row for result in replay_on_podium(directory, is_selected) if result.is_hole}


def test_requests_have_the_recorded_status_and_effect(tmp_path):
    results = list(replay_on_podium(tmp_path, is_sampled))
    assert [str(result) for result in results if result.podium != result.kubernetes and not result.known_reason] == []
    assert sum(result.podium.startswith("2") for result in results) > 1000


def test_the_comparison_finds_a_kind_that_is_served_in_the_wrong_scope(tmp_path, monkeypatch):
    def list_verbs_of_any_scope(resource, target):
        return resource.subresources.get(target.subresource, resource).verbs

    monkeypatch.setattr(resource_lookup, "list_target_verbs", list_verbs_of_any_scope)
    monkeypatch.setattr(resolution, "_list_path_verbs", lambda path, kind: list_verbs_of_any_scope(kind, path.target))
    assert {"v1/nodes: create: wrong scope", "v1/nodes/proxy: get: wrong scope"} <= find_holes(tmp_path, "nodes")


def test_the_comparison_finds_a_creation_without_the_verb_create(tmp_path, monkeypatch):
    monkeypatch.setattr(KindChecks, "authorize_creation", lambda self, write: None)
    assert {"v1/services: create by apply: usual", "v1/services: create by update: usual"} <= find_holes(
        tmp_path, "services"
    )
