"""Compares Podium's states with a recording. ``known.txt`` lists the accepted differences with their reasons."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from orchestrator.embedding import Cluster
from tests.differential.play import describe_observation
from tests.differential.podium import play_on_podium
from tests.differential.recording import Recording
from tests.differential.state import State
from tests.support.known_differences import read_entries

KNOWN = Path(__file__).with_name("known.txt")
MAX_VALUE_CHARACTERS = 200


@dataclass
class Comparison:
    """The unlisted differences of the first observation that has any, and the known differences until then."""

    seed: int
    observation: str = ""
    unlisted: list[str] = field(default_factory=list)
    known: set[str] = field(default_factory=set)
    """The patterns of ``known.txt`` that matched."""

    def __str__(self) -> str:
        return "\n  ".join([f"seed {self.seed}: {self.observation}", *self.unlisted])


@cache
def read_known_patterns() -> list[str]:
    return read_entries(KNOWN)


def list_differences(expected: object, actual: object, path: str = "") -> Iterator[str]:
    """One line for each value that differs. An absent value differs from an empty value and from zero."""
    if expected == actual:
        return
    if isinstance(expected, dict) and isinstance(actual, dict):
        for key in sorted(expected | actual):
            yield from list_differences(expected.get(key, ...), actual.get(key, ...), f"{path} .{key}" if path else key)
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for position, values in enumerate(zip(expected, actual, strict=True)):
            yield from list_differences(*values, f"{path} .{position}")
    else:
        is_object = " ." not in path and path != "responses"
        kubernetes, podium = (format_value(value, is_object) for value in (expected, actual))
        yield f"{path.replace(' .', ': ', 1).replace(' .', '.')}: Kubernetes {kubernetes}, Podium {podium}"


def list_state_differences(expected: State, actual: State) -> Iterator[str]:
    """An Event that only one side has gets a line for each of its messages."""
    for key in sorted(expected | actual):
        if not key.startswith("Event "):
            yield from list_differences(expected.get(key, ...), actual.get(key, ...), key)
        elif key not in actual:
            yield from (f"{key}: only Kubernetes: {message}" for message in expected[key])
        elif key not in expected:
            yield from (f"{key}: only Podium: {message}" for message in actual[key])


def format_value(value: object, is_object: bool) -> str:
    return "absent" if value is ... else "present" if is_object else repr(value)[:MAX_VALUE_CHARACTERS]


async def compare_recording(recording: Recording, version: str = "", cluster_type=Cluster) -> Comparison:
    comparison = Comparison(recording.scenario.seed)
    states = await play_on_podium(recording.scenario, recording.began, version, cluster_type)
    for number, (expected, actual) in enumerate(zip(recording.iterate_states(), states, strict=True)):
        observation = describe_observation(recording.scenario, number)
        for difference in list_state_differences(expected, actual):
            line = f"{observation}: {difference}"
            if patterns := [pattern for pattern in read_known_patterns() if re.search(pattern, line)]:
                comparison.known.update(patterns)
            else:
                comparison.unlisted.append(difference)
        if comparison.unlisted:
            comparison.observation = observation
            break
    return comparison
