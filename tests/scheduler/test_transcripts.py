from pathlib import Path

import pytest

from tests.scheduler.transcript import FOLDER, replay_transcript

FILES = sorted(FOLDER.glob("*.txt"))


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_a_replay_reproduces_the_transcript(path: Path) -> None:
    assert replay_transcript(path.read_text()) == path.read_text()


def test_there_are_transcripts() -> None:
    assert FILES
