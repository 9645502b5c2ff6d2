"""What a check returns, and the parts of pods and of messages that many checks share."""

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from orchestrator.apimachinery.encoded import Object

_CONTAINERS = ("initContainers", "containers", "ephemeralContainers")


class Violation(NamedTuple):
    reason: str
    detail: str = ""

    def __str__(self) -> str:
        return f"{self.reason} ({self.detail})" if self.detail else self.reason


CheckFunction = Callable[[Object, Object], Violation | None]
"""The function of a check. It is called with the metadata and the spec of a pod."""


def pluralize(word: str, items: Iterable[Any]) -> str:
    return word if len(list(items)) == 1 else f"{word}s"


def join_quoted(names: Iterable[str]) -> str:
    return ", ".join(f'"{name}"' for name in names)


def containers_of(spec: Object) -> list[Object]:
    return [container for kind in _CONTAINERS for container in spec.get(kind) or ()]


def security_context_of(holder: Object) -> Object:
    """The security context of a pod spec or of a container."""
    context: Object = holder.get("securityContext") or {}
    return context


def format_container_names(containers: list[Object]) -> str:
    """Names containers for a message: ``container "a"`` or ``containers "a", "b"``."""
    return f"{pluralize('container', containers)} {join_quoted(container['name'] for container in containers)}"


def describe_offenders(spec: Object, is_bad: Callable[[Object], bool]) -> str:
    """Names the pod and the containers whose security context ``is_bad``, for a message; "" if there are none."""
    bad = [container for container in containers_of(spec) if is_bad(security_context_of(container))]
    offenders = (["pod"] if is_bad(security_context_of(spec)) else []) + ([format_container_names(bad)] if bad else [])
    return " and ".join(offenders)


def format_containers_using(bad: list[Object], noun: str, values: set[str], *, quoted: bool) -> str:
    """Formats the end of a message such as ``container "a" uses hostPort 80``, from the verb on."""
    verb = "uses" if len(bad) == 1 else "use"
    texts = join_quoted(sorted(values)) if quoted else ", ".join(sorted(values))
    return f"{verb} {pluralize(noun, values)} {texts}"
