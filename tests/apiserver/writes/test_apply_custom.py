"""Patches of custom objects: the media type, the shape and the nulls of a configuration."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.oracle.cases import Case
from tests.oracle.generated.compare import prepare
from tests.oracle.podium import serve_podium

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
PATH = "/apis/example.com/v1/namespaces/oracle/gadgets/g?fieldManager=me"
APPLY, STRATEGIC = "application/apply-patch+yaml", "application/strategic-merge-patch+json"


def patch_case(media: str, **spec: Any) -> Case:
    body = {"apiVersion": "example.com/v1", "kind": "Gadget", "metadata": {"name": "g"}, "spec": {"size": 1, **spec}}
    return Case("patch", "PATCH", PATH, body, {"Content-Type": media})


def test_an_apply_refuses_wrong_shapes_and_nulls_without_a_default(tmp_path: Path) -> None:
    cases = (
        patch_case(STRATEGIC),
        patch_case(APPLY, limits=[]),
        patch_case(APPLY, parts=None),
        patch_case(APPLY, mode=None),
    )
    with serve_podium(tmp_path) as server:
        prepare(server)
        assert [server.send(case)["code"] for case in cases] == [415, 400, 422, 201]
