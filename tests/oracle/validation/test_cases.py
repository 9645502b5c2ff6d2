"""Podium decides the cases, and a part of the walk, as a real kube-apiserver did. The full suite has the whole walk."""

import pytest

from tests.oracle.generated.compare import prepare
from tests.oracle.podium import serve_podium
from tests.oracle.validation.compare import AGREEING, compare_sample, judge_outcome, list_writes, read_recording
from tests.oracle.validation.manifests import load_samples


def accept(**fields):
    return {"code": 201, "object": fields}


def refuse(code=422, **causes):
    return {"code": code, "causes": list(causes.items())}


@pytest.mark.slow
@pytest.mark.real_loop
def test_writes_are_decided_as_recorded(tmp_path):
    recording = read_recording()
    with serve_podium(tmp_path) as server:
        prepare(server)
        comparisons = [
            comparison
            for sample in load_samples()
            for comparison in compare_sample(server, sample, list_writes(sample, stride=11), recording)
        ]
    assert len(comparisons) > 2500
    assert [line for verdict, line in comparisons if verdict not in AGREEING] == []


@pytest.mark.parametrize(
    ("expected", "actual", "verdict"),
    [
        (accept(a=1), accept(a=1), "same"),
        (accept(a=1), accept(a=0), "object"),
        (accept(a="<removed>"), accept(), "object"),
        (accept(a=0), accept(a="<removed>"), "zero value"),
        (refuse(a="x"), accept(), "only Podium accepts"),
        (accept(), refuse(a="x"), "only Podium refuses"),
        (refuse(a="x"), refuse(403), "code"),
        (refuse(a="x"), refuse(a="x", b="x"), "field"),
        (refuse(a="x"), refuse(a="y"), "wording"),
        (refuse(500), refuse(500), "server error"),
    ],
)
def test_a_difference_is_classified_by_its_most_important_part(expected, actual, verdict):
    assert judge_outcome(expected, actual)[0] == verdict
