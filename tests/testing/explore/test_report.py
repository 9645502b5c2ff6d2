"""How a report groups and presents the outcomes of plans."""

import pytest

from orchestrator.testing.explore.plans import Plan
from orchestrator.testing.explore.records import Difference, Outcome, Rank, Verdict, judge_differences
from orchestrator.testing.explore.report import Report, Trial

EXIT = Difference(Rank.OPERATOR, "operator", "exit", "the operator exits with 1")
MISSING = Difference(Rank.OBJECT, "job/a", "is missing", "job/a is missing")


def build_trial(kind, target, *differences):
    return Trial(Plan(f"{kind}-1", "it happens", target=target), judge_differences(1, differences))


@pytest.mark.parametrize(
    ("difference", "kind", "target", "findings"),
    [(EXIT, "lost", "a", 1), (EXIT, "lost", "b", 2), (MISSING, "lost", "b", 1), (MISSING, "slow", "a", 2)],
)
def test_only_related_faults_share_a_finding(difference, kind, target, findings):
    trials = [build_trial("crash", "a", difference), build_trial(kind, target, difference)]
    assert len(Report(str, trials=trials).findings) == findings


def test_a_note_is_neither_a_finding_nor_a_pass():
    report = Report(str, trials=[build_trial("deleted", "a", MISSING.as_note())])
    assert (report.findings, report.problem) == ([], "")
    assert report.format_text().splitlines() == [
        "NOTE step 1: job/a is missing",
        "  when it happens (--only deleted-1)",
        "0 passed, 0 failed (0 findings), 1 noted, 0 not triggered, 0 inconclusive",
    ]


def test_a_search_that_was_cut_begins_with_the_plans_that_did_not_run():
    report = Report(str, trials=[build_trial("crash", "a", EXIT), Trial(Plan("lost-1", ""))], cut_by="the budget")
    assert report.format_text().startswith("1 of 2 plans did not run: the budget ended the search\nFAIL")
    assert report.format_summary().startswith("1 not run, 0 passed")


def test_a_search_that_ends_before_it_confirms_a_failure_has_no_result():
    unconfirmed = Trial(Plan("lost-1", ""), Outcome(Verdict.INCONCLUSIVE, "it failed"), awaits_repetition=True)
    report = Report(str, trials=[Trial(Plan("lost-2", ""), Outcome(Verdict.PASSED)), unconfirmed], cut_by="the budget")
    assert report.problem.endswith("repeat it: lost-1")
    assert report.format_cut() == "the budget ended the search"
    report.trials.append(build_trial("crash", "a", EXIT))
    assert not report.problem
