"""Builds RBAC rules."""

from __future__ import annotations

from typing import Any


def rule(verbs: str, groups: str, resources: str, *names: str) -> dict[str, Any]:
    fields: dict[str, Any] = {"verbs": verbs.split(), "apiGroups": groups.split(","), "resources": resources.split()}
    return fields | ({"resourceNames": list(names)} if names else {})
