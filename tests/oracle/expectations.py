"""The recorded responses, and the known differences from them."""

from __future__ import annotations

import json
from typing import Any

from tests.oracle.cases import HERE
from tests.oracle.podium import collect_responses
from tests.oracle.versions import VARIANTS, load_known_differences, load_variant

KNOWN_DIFFERENCES = {
    line for line in (HERE / "known.txt").read_text().splitlines() if line and not line.startswith("#")
}
"""Cases whose responses are known to differ. A case that no longer differs fails until its line is removed from the
file."""


def load_recorded(group: str) -> dict[str, Any]:
    responses: dict[str, Any] = json.loads((HERE / "facts" / f"{group}.json").read_text())
    return responses


def expected_response(response: dict[str, Any]) -> dict[str, Any]:
    """The recorded response. Where Kubernetes answers bad input with 500, Podium returns 400 with the same message."""
    if response["code"] == 500:
        return {**response, "code": 400, "body": {**response["body"], "code": 400, "reason": "BadRequest"}}
    return response


def find_unlisted_differences(version, groups, directory):
    """Podium's response and the recorded one, for each case that differs and that no file lists."""
    changed, known = load_variant(version)["changed"], KNOWN_DIFFERENCES | load_known_differences(version)
    differences = {}
    for group, responses in collect_responses(directory, VARIANTS[version], groups).items():
        for name, recorded in (load_recorded(group) | changed[group]).items():
            if f"{group}: {name}" not in known and responses[name] != expected_response(recorded):
                differences[f"{group}: {name}"] = responses[name], recorded
    return differences
