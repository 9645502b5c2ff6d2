"""Podium answers what a real kube-apiserver answered: code, reason, causes, objects, tables, events."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.oracle.cases import Case
from tests.oracle.expectations import KNOWN_DIFFERENCES, expected_response, load_recorded
from tests.oracle.groups import GROUPS
from tests.oracle.podium import collect_responses

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


def all_cases() -> Iterator[tuple[str, Case]]:
    for group, generate_cases in GROUPS.items():
        for case in generate_cases():
            yield group, case


@pytest.fixture(scope="module")
def podium(tmp_path_factory: pytest.TempPathFactory) -> dict[str, dict[str, Any]]:
    directory: Path = tmp_path_factory.mktemp("oracle")
    return collect_responses(directory)


@pytest.mark.parametrize(("group", "case"), [pytest.param(g, c, id=f"{g}: {c.name}") for g, c in all_cases()])
def test_podium_answers_as_kubernetes(group: str, case: Case, podium: dict[str, dict[str, Any]]) -> None:
    agrees = podium[group][case.name] == expected_response(load_recorded(group)[case.name])
    if f"{group}: {case.name}" in KNOWN_DIFFERENCES:
        assert not agrees, "this case agrees now: take its line out of known.txt"
        pytest.xfail("known to differ")
    assert podium[group][case.name] == expected_response(load_recorded(group)[case.name])
