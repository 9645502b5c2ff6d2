"""Carries the notices of clusters and programs into the report of a test's teardown.

A report also reaches the controller of pytest-xdist. ``pytest_podium.notices`` collects the reports of a run.
"""

import warnings

import pytest

from orchestrator.embedding.injection.faulty_cluster import FaultyCluster
from orchestrator.kubelet.runtime.behaviour import Rule, describe_rule
from orchestrator.kubelet.runtime.notices import Cause, Findings, Notice

PENDING_KEY = pytest.StashKey[Findings]()
SKIPPED_KEY = pytest.StashKey[bool]()
"""Set for a test that was skipped or has failed as expected. Such a test claims nothing."""
FIXTURE_RULES_KEY = pytest.StashKey[set[str]]()


def get_pending_findings(config: pytest.Config) -> Findings:
    return config.stash.setdefault(PENDING_KEY, Findings([], []))


def take_record(config: pytest.Config, runtime: FaultyCluster) -> list[str]:
    """Empty the record of a cluster. Returns its warnings."""
    lines = runtime.take_fault_warnings()
    get_pending_findings(config).extend(runtime.record.take_findings())
    runtime.links.known_clients.clear()
    return lines


def warn_about_faults(item: pytest.Item, lines: list[str]) -> None:
    for line in () if SKIPPED_KEY in item.stash else lines:
        warnings.warn(line, stacklevel=1)


def remember_fixture_rules(item: pytest.Item, runtime: FaultyCluster) -> None:
    """Call it after the test's setup. The rules of the test's own mark are not shared with other tests."""
    own = [rule for mark in item.own_markers if mark.name == "cluster" for rule in mark.kwargs.get("behaviours", ())]
    item.stash[FIXTURE_RULES_KEY] = {describe_rule(rule) for rule in runtime.rules if rule not in own}


def _may_deselected_test_use(item: pytest.Item, notice: Notice) -> bool:
    """Whether the run is partial, and the unused rule is a fixture's, or an unmatched constant of the module."""
    summary = item.config.pluginmanager.get_plugin("podium-notices")
    if not notice.rule or summary is None or not summary.is_partial_run:
        return False
    if notice.rule in item.stash.get(FIXTURE_RULES_KEY, ()):
        return True
    constants = vars(getattr(item, "module", item)).values()
    values = (value for each in constants for value in (each if type(each) in (list, tuple) else [each]))
    return notice.cause == Cause.RULE and notice.rule in (
        describe_rule(value) for value in values if type(value) is Rule
    )


def attach_findings(item: pytest.Item, report: pytest.TestReport) -> None:
    """With ``--podium-strict``, a notice fails the report. Only the end of the run tells whether a rule was unused."""
    findings = get_pending_findings(item.config)
    del item.config.stash[PENDING_KEY]
    if SKIPPED_KEY in item.stash:
        findings.notices.clear()
    if findings.notices or findings.used_rules:
        notices = [
            list(notice._replace(test=item.nodeid, is_excused=_may_deselected_test_use(item, notice)))
            for notice in findings.notices
        ]
        vars(report)["podium_findings"] = [notices, findings.used_rules]
    certain = Findings([notice for notice in findings.notices if not notice.rule], [])
    if certain.fails_strict_run() and report.passed and item.config.getoption("--podium-strict"):
        report.outcome, report.longrepr = "failed", "\n".join(certain.format_lines())
