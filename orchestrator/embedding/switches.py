"""Time and faults of a cluster under test as HTTPS routes, for tests in any language.

``POST /podium/v1/advance`` with ``{"seconds": 60}`` lets virtual time pass. ``POST /podium/v1/faults`` with
``{"fault": "refuse", "arguments": [429], "options": {"times": 3}}`` calls that method of ``cluster.faults``.
``GET`` of either path tells the time, the nodes without power and the latest faults.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Sequence
from typing import Any, Protocol, get_type_hints

import msgspec

from actors import System
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.embedding.errors import NoSuchNode, NotSimulated
from orchestrator.embedding.injection import Faults
from orchestrator.embedding.served_door import ADVANCE

FAULTS = "/podium/v1/faults"
REAL_TIME = "this cluster needs virtual time for that; `podium test --virtual -- COMMAND` runs one that has it"
METHODS = tuple(
    name
    for name, found in vars(Faults).items()
    if inspect.iscoroutinefunction(found) and name[0] != "_" and name not in ("do", "suffer")
)
"""The methods of ``Faults`` whose arguments are plain values."""


class Advance(msgspec.Struct, forbid_unknown_fields=True):
    seconds: float


class Inject(msgspec.Struct, forbid_unknown_fields=True):
    fault: str
    arguments: list[Any] = []
    options: dict[str, Any] = {}


class Turned(Protocol):
    """The part of a cluster's interface that the routes use."""

    system: System

    @property
    def faults(self) -> Faults: ...

    @property
    def suffered(self) -> Sequence[str]: ...

    @property
    def virtual(self) -> bool: ...

    async def advance(self, seconds: float = 0.0) -> None: ...


class Switches:
    """Answers both routes of one cluster."""

    paths = (ADVANCE, FAULTS)

    def __init__(self, cluster: Turned) -> None:
        self._cluster = cluster

    def state(self) -> Object:
        cluster = self._cluster
        return {
            "time": rfc3339(cluster.system.clock.time()),
            "virtual": cluster.virtual,
            "off": sorted(cluster.faults.off),
            "suffered": [line.strip() for line in cluster.suffered],
        }

    async def turn(self, path: str, body: bytes) -> Object:
        """Perform a POST request to one of the routes. Raises ``StatusError`` if the request is invalid."""
        try:
            if path == ADVANCE:
                return await self._advance(msgspec.json.decode(body, type=Advance))
            return await self._inject(msgspec.json.decode(body, type=Inject))
        except (msgspec.DecodeError, ValueError, TypeError, NoSuchNode, NotSimulated) as error:
            raise errors.bad_request(str(error)) from error

    async def _advance(self, asked: Advance) -> Object:
        if asked.seconds < 0:
            raise errors.bad_request(f"seconds: expected 0 or more, found {asked.seconds:g}")
        if not self._cluster.virtual:
            raise errors.bad_request(REAL_TIME)
        await self._cluster.advance(asked.seconds)
        return {"time": rfc3339(self._cluster.system.clock.time())}

    async def _inject(self, asked: Inject) -> Object:
        if asked.fault not in METHODS:
            raise errors.bad_request(f"fault: expected one of {', '.join(METHODS)}, found {asked.fault!r}")
        method = getattr(self._cluster.faults, asked.fault)
        types = get_type_hints(method)
        values = {name: _converted(name, value, types[name]) for name, value in _named(asked, method).items()}
        if values.get("times", 1) < 1:  # In Python 0 stands for an argument that was left out.
            raise ValueError(f"times: expected 1 or more, found {values['times']}; without it a fault stays until heal")
        done = await method(**values)
        told = self._cluster.suffered[-1].split("  ")[-1]
        if asked.fault == "kill" and values["what"] in self._cluster.faults.off:
            told += " and taint it as out of service"
        return {"done": done is not False, "fault": told}


def _named(asked: Inject, method: Callable[..., object]) -> dict[str, Any]:
    """The arguments and options of ``asked`` by the names of the parameters of ``method``. Raises ``ValueError``."""
    parameters = inspect.signature(method).parameters.values()
    places = [one.name for one in parameters if one.kind is not one.KEYWORD_ONLY]
    needed = [one.name for one in parameters if one.default is one.empty]
    optional = [one.name for one in parameters if one.name not in needed]
    arguments = asked.arguments
    if places == ["nodes"] and len(arguments) > 1:
        arguments = [arguments]
    named = dict(zip(places, arguments, strict=False))
    for name in asked.options:
        if name in named:
            raise ValueError(f"{asked.fault}: expected {name} once, found it as an argument and as an option")
        if name not in needed and name not in optional:
            expected = f"an option among {', '.join(optional)}" if optional else "no options"
            raise ValueError(f"{asked.fault}: expected {expected}, found {name}")
    named |= asked.options
    if len(arguments) > len(places) or not named.keys() >= set(needed):
        usage = " ".join(name.upper() if name in needed else f"[{name.upper()}]" for name in places)
        found = " ".join(map(str, asked.arguments))
        raise ValueError(f"{asked.fault}: expected {usage or 'no arguments'}, found {found or 'no arguments'}")
    return named


def _converted(name: str, value: Any, wanted: Any) -> Any:
    """Converts the argument ``name`` to the type ``wanted``. Raises ``ValueError``, which names the argument."""
    try:
        return msgspec.convert(value, wanted, strict=False)
    except msgspec.ValidationError as error:
        expected = {int: "a whole number", float: "a number", bool: "true or false"}.get(wanted, "text")
        raise ValueError(f"{name}: expected {expected}, found {value!r}") from error
