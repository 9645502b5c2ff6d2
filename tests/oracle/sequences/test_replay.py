"""Podium answers sequences of writes as a real kube-apiserver did, and stores the same objects."""

import pytest

from orchestrator.api.schema import load_schema
from tests.oracle.podium import serve_podium
from tests.oracle.sequences.compare import SAMPLE, read_recording, replay_sequences
from tests.oracle.sequences.samples import load_samples

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


def test_recorded_sequences_differ_only_as_listed_and_a_falsified_one_differs(tmp_path):
    falsified = next(sequence for sequence in read_recording(SAMPLE) if sequence["kind"] == "ConfigMap")
    next(step for step in falsified["steps"] if step["stored"])["stored"]["metadata"]["uid"] = "<uid 2>"
    with serve_podium(tmp_path) as server:
        *outcomes, last = replay_sequences(server, [*read_recording(SAMPLE), falsified])
    assert [f"{case.name}: {lines[0]}" for outcome in outcomes for case, lines in outcome.unlisted] == []
    assert [lines for _, lines in last.unlisted] == [['body.metadata.uid: wanted "<uid 2>", found "<uid 1>"']]


def test_rare_writes_get_the_decisions_of_kubernetes(tmp_path):
    """Each sequence ends in a write that few seeds generate, such as an apply to the scale of a custom object."""
    with serve_podium(tmp_path) as server:
        outcomes = replay_sequences(server, read_recording(SAMPLE.with_name("corner_cases.jsonl.gz")))
    assert [write for outcome in outcomes for write in outcome.only_podium_accepts] == []
    assert [outcome.unlisted for outcome in outcomes if outcome.decisions - {"wording"}] == []


def test_each_stable_kind_that_can_be_updated_has_a_sample():
    resources = [resource for resource in load_schema().resources if resource.version in ("v1", "v2")]
    assert {resource.kind for resource in resources if "update" in resource.verbs} <= load_samples().keys()
