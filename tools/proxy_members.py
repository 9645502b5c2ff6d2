"""Generates the members of the cluster's proxies from ``Cluster`` and ``Faults``: ``python -m tools.proxy_members``.

A proxy forwards any member at run time. Type checkers, editors and ``help`` need the members to be declared.
"""

import inspect
from pathlib import Path
from typing import get_overloads

from orchestrator.embedding.injection.injector import Faults
from orchestrator.embedding.verbs import ClusterVerbs

MODULE = Path(__file__).parents[1] / "orchestrator/embedding/proxies/members.py"
NOT_FORWARDED = {"client", "faults"}
"""The members that return proxies."""
HEADER = '''\
"""The members of ``Cluster`` and ``Faults`` in their proxies. Do not edit: ``make reference`` generates this file."""

from collections.abc import Callable
from typing import Any

from orchestrator.embedding.injection.injector import Faults
from orchestrator.embedding.proxies.forwarding import Proxy, forward_attribute, forward_method
from orchestrator.embedding.verbs import ClusterVerbs
'''


def render_module() -> str:
    return "\n\n".join([HEADER, _render_class("ClusterMembers", ClusterVerbs), _render_class("FaultMembers", Faults)])


def list_public_members(cls: type) -> set[str]:
    """The members without an underscore that ``cls`` has from Podium's own classes."""
    bases = [base for base in cls.__mro__ if base.__module__.partition(".")[0] in ("actors", "orchestrator")]
    return {name for base in bases for name in (*vars(base), *inspect.get_annotations(base)) if name[0] != "_"}


def _render_class(title: str, source: type) -> str:
    names = sorted(list_public_members(source) - NOT_FORWARDED)
    return f"class {title}(Proxy):\n" + "".join(f"    {_render_member(source, name)}\n" for name in names)


def _render_member(source: type, name: str) -> str:
    member = getattr(source, name, None)
    if not inspect.isfunction(member):
        return f'{name} = forward_attribute("{name}")'
    annotation = ": Callable[..., Any]" if get_overloads(member) else ""  # A ParamSpec keeps only the first overload.
    return f'{name}{annotation} = forward_method("{name}", {source.__name__}.{name})'


if __name__ == "__main__":
    MODULE.write_text(render_module(), encoding="utf-8")
