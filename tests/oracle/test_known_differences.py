"""No list of known differences has a stale entry. The complete replays of the other comparisons check their lists."""

from fnmatch import filter as filter_names

import pytest

from tests.oracle.cases import HERE
from tests.oracle.expectations import KNOWN_DIFFERENCES, load_recorded
from tests.oracle.generated import compare as requests
from tests.oracle.groups import GROUPS
from tests.oracle.podium import serve_podium
from tests.oracle.sequences import compare as sequences
from tests.oracle.versions import OTHER_VERSIONS, VARIANTS, load_variant
from tests.support.known_differences import list_stale_entries, read_entries

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
EXAMPLES = "known.jsonl.gz"
"""Beside each list for generated requests, the part of a recording that has an example of each entry."""
EXAMPLE_FLAGS = {"emulated-version": "1.34"}
"""The examples are responses of kube-apiserver 1.34.3."""


def list_recorded_cases():
    return {f"{group}: {name}" for group in GROUPS for name in load_recorded(group)}


def test_each_known_difference_is_a_recorded_case():
    assert KNOWN_DIFFERENCES - list_recorded_cases() == set()


def test_each_known_difference_of_other_versions_is_a_case_of_each_of_its_patterns():
    cases = {name: set(load_variant(name)["responses"]) for name in VARIANTS}
    cases |= {name: cases[name] | list_recorded_cases() for name in OTHER_VERSIONS}
    stale = [
        (pattern, case)
        for patterns, case in (entry.split(" | ") for entry in read_entries(HERE / "known_versions.txt"))
        for pattern in patterns.split()
        if not any(case in cases[variant] for variant in filter_names(VARIANTS, pattern))
    ]
    assert stale == []


@pytest.mark.nightly
def test_each_known_difference_of_single_requests_occurs(tmp_path):
    with serve_podium(tmp_path, flags=EXAMPLE_FLAGS) as server:
        comparisons = requests.compare_responses(server, requests.read_recording(requests.SAMPLE.with_name(EXAMPLES)))
        differences = [f"{case.name}: {line}" for case, lines in comparisons for line in lines]
    matched = {
        pattern.pattern for pattern in requests.load_known_differences() if any(map(pattern.search, differences))
    }
    assert list_stale_entries(requests.KNOWN_DIFFERENCES, matched) == []


@pytest.mark.nightly
def test_each_known_difference_of_sequences_occurs(tmp_path):
    with serve_podium(tmp_path, flags=EXAMPLE_FLAGS) as server:
        outcomes = sequences.replay_sequences(server, sequences.read_recording(sequences.SAMPLE.with_name(EXAMPLES)))
    assert list_stale_entries(sequences.KNOWN_DIFFERENCES, set().union(*(each.listed for each in outcomes))) == []
