"""What a check returns, and the parts of pods and of messages that many checks share."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from orchestrator.apimachinery.encoded import Object

_CONTAINERS = ("initContainers", "containers", "ephemeralContainers")


class Violation(NamedTuple):
    reason: str
    detail: str = ""

    def __str__(self) -> str:
        return f"{self.reason} ({self.detail})" if self.detail else self.reason


Run = Callable[[Object, Object], Violation | None]
"""The function of a check. It is called with the metadata and the spec of a pod."""


def plural(word: str, things: Iterable[Any]) -> str:
    return word if len(list(things)) == 1 else f"{word}s"


def listed(names: Iterable[str]) -> str:
    return ", ".join(f'"{name}"' for name in names)


def containers_of(spec: Object) -> list[Object]:
    return [container for kind in _CONTAINERS for container in spec.get(kind) or ()]


def security(holder: Object) -> Object:
    """The security context of a pod spec or of a container."""
    context: Object = holder.get("securityContext") or {}
    return context


def named(containers: list[Object]) -> str:
    """``container "a"`` or ``containers "a", "b"``."""
    return f"{plural('container', containers)} {listed(one['name'] for one in containers)}"


def setters(spec: Object, is_bad: Callable[[Object], bool]) -> str:
    """Names the pod and the containers whose security context ``is_bad``, for a message; "" if there are none."""
    bad = [container for container in containers_of(spec) if is_bad(security(container))]
    found = (["pod"] if is_bad(security(spec)) else []) + ([named(bad)] if bad else [])
    return " and ".join(found)


def using(bad: list[Object], what: str, values: set[str], *, quoted: bool) -> str:
    """``container "a" uses hostPort 80`` and the like."""
    verb = "uses" if len(bad) == 1 else "use"
    texts = listed(sorted(values)) if quoted else ", ".join(sorted(values))
    return f"{verb} {plural(what, values)} {texts}"
