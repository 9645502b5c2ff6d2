"""The search for the number of nodes."""

import pytest

from orchestrator.bench.traces.sizing import find_threshold


@pytest.mark.parametrize("threshold", range(12))
def test_every_guess_leads_to_the_threshold_without_a_repeated_probe(threshold):
    for guess in range(1, 11):
        probes = []

        def passes(count, probes=probes):
            probes.append(count)
            return count >= threshold

        assert find_threshold(passes, guess, range(1, 11)) == (max(threshold, 1) if threshold <= 10 else None)
        assert len(probes) == len(set(probes)) <= (2 if guess == threshold else 7)
