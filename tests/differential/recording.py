"""The states that Kubernetes reached in a scenario. A file has one JSON line for each scenario, compressed with xz."""

import lzma
from collections.abc import Iterable, Iterator
from pathlib import Path

import msgspec

from tests.differential.scenario import Scenario
from tests.differential.state import State

RECORDINGS = Path(__file__).parent / "recordings"


class Recording(msgspec.Struct, frozen=True):
    scenario: Scenario
    began: float
    """The time at which the scenario began, in Unix seconds. A replay begins at the same time."""
    changes: list[State]
    """For each observation, the entries that differ from the previous observation. None marks a removed entry."""

    @classmethod
    def from_states(cls, scenario: Scenario, began: float, states: list[State]) -> Recording:
        changes = [
            {key: state.get(key) for key in sorted(state | previous) if state.get(key) != previous.get(key)}
            for previous, state in zip([{}, *states], states, strict=False)
        ]
        return cls(scenario, began, changes)

    def iterate_states(self) -> Iterator[State]:
        state: State = {}
        for change in self.changes:
            state = {key: value for key, value in (state | change).items() if value is not None}
            yield state


def read_recordings(path: Path) -> Iterator[Recording]:
    """The recordings of a file, or of all files in a folder."""
    for file in sorted(path.glob("*.jsonl.xz")) if path.is_dir() else [path]:
        with lzma.open(file) as lines:
            for line in lines:
                yield msgspec.json.decode(line, type=Recording)


def write_recordings(path: Path, recordings: Iterable[Recording]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(lzma.compress(b"".join(msgspec.json.encode(recording) + b"\n" for recording in recordings)))
