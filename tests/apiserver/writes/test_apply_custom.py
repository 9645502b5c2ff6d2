"""Patches of custom objects: the media type, the shape and the nulls of a configuration."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.oracle.cases import Case
from tests.oracle.generated.compare import prepare
from tests.oracle.podium import serving

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
PATH = "/apis/example.com/v1/namespaces/oracle/gadgets/g?fieldManager=me"
APPLY, STRATEGIC = "application/apply-patch+yaml", "application/strategic-merge-patch+json"


def patch(media: str, **spec: Any) -> Case:
    body = {"apiVersion": "example.com/v1", "kind": "Gadget", "metadata": {"name": "g"}, "spec": {"size": 1, **spec}}
    return Case("patch", "PATCH", PATH, body, {"Content-Type": media})


def test_an_apply_refuses_wrong_shapes_and_nulls_without_a_default(tmp_path: Path) -> None:
    cases = patch(STRATEGIC), patch(APPLY, limits=[]), patch(APPLY, parts=None), patch(APPLY, mode=None)
    with serving(tmp_path) as server:
        prepare(server)
        assert [server.send(case)["code"] for case in cases] == [415, 400, 422, 201]
