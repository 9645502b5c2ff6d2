"""The recorded responses, and the known differences from them."""

import json
from typing import Any

from tests.oracle.cases import HERE
from tests.oracle.podium import collect_responses
from tests.oracle.versions import VARIANTS, load_known_differences, load_variant
from tests.support.known_differences import read_entries

KNOWN_DIFFERENCES = set(read_entries(HERE / "known.txt"))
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
    """Podium's response and the recorded one, for each case that differs and that no file lists.

    The result also has the cases that ``known_versions.txt`` lists for this version although they agree.
    """
    changed, known = load_variant(version)["changed"], load_known_differences(version)
    differences = {}
    for group, responses in collect_responses(directory, VARIANTS[version], groups).items():
        for name, recorded in (load_recorded(group) | changed[group]).items():
            case, agrees = f"{group}: {name}", responses[name] == expected_response(recorded)
            if agrees and case in known:
                differences[case] = "agrees now: remove it from known_versions.txt"
            elif not agrees and case not in known | KNOWN_DIFFERENCES:
                differences[case] = responses[name], recorded
    return differences
