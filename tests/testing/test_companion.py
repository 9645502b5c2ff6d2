"""The cluster that ``podium test`` runs in a thread."""

import sys

from orchestrator.testing.companion import BackgroundCluster


def test_a_cluster_that_still_starts_is_read_without_an_import_that_could_deadlock(monkeypatch):
    monkeypatch.setattr(BackgroundCluster, "_start_cluster", lambda self: None)
    monkeypatch.setitem(sys.modules, "orchestrator.embedding.verbs", None)
    companion = BackgroundCluster(None, {}, on_failure=print)
    assert companion.report() == []
    assert companion.read_findings().format_lines(advisory=True) == []
