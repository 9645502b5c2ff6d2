"""Verbs whose write depends on a read, while another client writes in between."""

import shlex

import pytest

from orchestrator.cli.remote.connection import ApiConnection
from tests.cli.comparison.outcomes import run_in_process

pytestmark = pytest.mark.slow
NOTE = {"metadata": {"annotations": {"other": "writer"}}}


@pytest.mark.parametrize(
    ("line", "title", "change", "code", "expected"),
    [
        ("scale deploy/web --current-replicas 1 --replicas 2", "deploy/web", {"spec": {"replicas": 7}}, 1, 7),
        ("scale deploy/web --current-replicas 1 --replicas 2", "deploy/web", NOTE, 0, 2),
        ("replace -f web.yaml", "deploy/web", NOTE, 0, 2),
        (
            "taint node-1 a:NoSchedule",
            "node/node-1",
            {"spec": {"taints": [{"key": "b", "effect": "NoSchedule"}]}},
            0,
            2,
        ),
    ],
)
def test_a_write_is_checked_again_after_a_conflict(object_site, monkeypatch, line, title, change, code, expected):
    send, changes = ApiConnection.request, [change]

    def send_after_another_writer(connection, method, *arguments, **options):
        if method != "GET" and changes:
            object_site.cluster.patch(title, changes.pop())
        return send(connection, method, *arguments, **options)

    monkeypatch.setattr(ApiConnection, "request", send_after_another_writer)
    result = run_in_process(object_site, shlex.split(line))
    spec = object_site.cluster.get(title).spec
    object_site.take_changes()
    assert (result[0], spec.get("replicas") or len(spec.taints)) == (code, expected), result
