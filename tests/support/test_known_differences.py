"""An entry of a list of known differences must match in its replay."""

import pytest

from tests.support.known_differences import list_stale_entries

USUAL, DOCKER, RARE = "usual", "logs(?#in docker)", "race(?#in no replay)"


@pytest.mark.parametrize(
    ("replay", "matched", "stale"),
    [
        (None, {USUAL}, []),
        (None, set(), [USUAL]),
        (None, {USUAL, RARE}, [RARE]),
        ("docker", {DOCKER}, []),
        ("docker", {USUAL}, [DOCKER]),
    ],
)
def test_an_entry_is_stale_unless_its_replay_matches_it(tmp_path, replay, matched, stale):
    (tmp_path / "known.txt").write_text(f"# A reason.\n{USUAL}\n\n{DOCKER}\n{RARE}\n")
    problems = list_stale_entries(tmp_path / "known.txt", matched, replay)
    assert [problem.rpartition(": ")[2] for problem in problems] == stale
