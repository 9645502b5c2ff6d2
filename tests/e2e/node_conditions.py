"""Reads the conditions of a node."""

from typing import Any

from tests.e2e.space import NamespaceClient


def get_ready_condition(space: NamespaceClient) -> dict[str, Any]:
    conditions = space.json("get", "node", "node-1")["status"]["conditions"]
    return next(condition for condition in conditions if condition["type"] == "Ready")
