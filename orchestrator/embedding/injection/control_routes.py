"""Time and faults of a cluster under test as HTTPS routes, for tests in any language.

``POST /podium/v1/advance`` with ``{"seconds": 60}`` lets virtual time pass. ``POST /podium/v1/faults`` with
``{"fault": "refuse", "arguments": [429], "options": {"times": 3}}`` calls that method of ``cluster.faults``.
``GET`` of either path tells the time, the nodes without power, the latest faults and the cluster's notices.
"""

import inspect
from collections.abc import Callable
from typing import Any, Protocol, get_type_hints

import msgspec

from actors import System
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.embedding.errors import NoSuchNode, NotSimulated
from orchestrator.embedding.injection.injector import Faults
from orchestrator.embedding.virtual_time.pace import ADVANCE_PATH
from orchestrator.kubelet.runtime.notices import RunRecord

FAULTS_PATH = "/podium/v1/faults"
NEEDS_VIRTUAL_TIME_MESSAGE = (
    "this cluster needs virtual time for that; `podium test --virtual -- COMMAND` runs one that has it"
)
FAULT_METHODS = tuple(
    name
    for name, member in vars(Faults).items()
    if inspect.iscoroutinefunction(member) and name[0] != "_" and name not in ("do", "run_plan")
)
"""The methods of ``Faults`` whose arguments are plain values."""


class AdvanceRequest(msgspec.Struct, forbid_unknown_fields=True):
    seconds: float


class InjectRequest(msgspec.Struct, forbid_unknown_fields=True):
    fault: str
    arguments: list[Any] = []
    options: dict[str, Any] = {}


class ControlledCluster(Protocol):
    """The part of a cluster's interface that the routes use."""

    system: System

    @property
    def faults(self) -> Faults: ...

    @property
    def virtual(self) -> bool: ...

    async def advance(self, seconds: float = 0.0) -> None: ...


class ClusterControlRoutes:
    """Answers both routes of one cluster. The record is not complete if components run in other processes."""

    paths = (ADVANCE_PATH, FAULTS_PATH)

    def __init__(
        self, cluster: ControlledCluster, get_record: Callable[[], RunRecord], *, is_complete: bool = True
    ) -> None:
        self._cluster = cluster
        self._get_record = get_record
        self._is_complete = is_complete

    def state(self) -> Object:
        cluster = self._cluster
        return {
            "time": rfc3339(cluster.system.clock.time()),
            "virtual": cluster.virtual,
            "off": sorted(cluster.faults.off),
            "suffered": [line.strip() for line in cluster.faults.history],
            "findings": self._get_record().read_findings() if self._is_complete else None,
        }

    async def handle_post(self, path: str, body: bytes) -> Object:
        """Perform a POST request to one of the routes. Raises ``StatusError`` if the request is invalid."""
        try:
            if path == ADVANCE_PATH:
                return await self._handle_advance(msgspec.json.decode(body, type=AdvanceRequest))
            return await self._handle_inject(msgspec.json.decode(body, type=InjectRequest))
        except (msgspec.DecodeError, ValueError, TypeError, NoSuchNode, NotSimulated) as error:
            raise errors.bad_request(str(error)) from error

    async def _handle_advance(self, request: AdvanceRequest) -> Object:
        if request.seconds < 0:
            raise errors.bad_request(f"seconds: expected 0 or more, found {request.seconds:g}")
        if not self._cluster.virtual:
            raise errors.bad_request(NEEDS_VIRTUAL_TIME_MESSAGE)
        await self._cluster.advance(request.seconds)
        return {"time": rfc3339(self._cluster.system.clock.time())}

    async def _handle_inject(self, request: InjectRequest) -> Object:
        if request.fault not in FAULT_METHODS:
            raise errors.bad_request(f"fault: expected one of {', '.join(FAULT_METHODS)}, found {request.fault!r}")
        method = getattr(self._cluster.faults, request.fault)
        types = get_type_hints(method)
        values = {
            name: _convert_argument(name, value, types[name])
            for name, value in _bind_arguments(request, method).items()
        }
        if values.get("times", 1) < 1:  # In Python 0 stands for an argument that was left out.
            raise ValueError(f"times: expected 1 or more, found {values['times']}; without it a fault stays until heal")
        done = await method(**values)
        description = self._cluster.faults.history[-1].split("  ")[-1]
        if request.fault == "kill" and values["what"] in self._cluster.faults.off:
            description += " and taint it as out of service"
        warnings = self._get_record().take_warnings()
        return {"done": done is not False, "fault": description} | ({"warnings": warnings} if warnings else {})


def _bind_arguments(request: InjectRequest, method: Callable[..., object]) -> dict[str, Any]:
    """The arguments and options of ``request`` by the names of the parameters of ``method``. Raises ``ValueError``."""
    parameters = inspect.signature(method).parameters.values()
    positional = [parameter.name for parameter in parameters if parameter.kind is not parameter.KEYWORD_ONLY]
    required = [parameter.name for parameter in parameters if parameter.default is parameter.empty]
    optional = [parameter.name for parameter in parameters if parameter.name not in required]
    arguments = request.arguments
    if positional == ["nodes"] and len(arguments) > 1:
        arguments = [arguments]
    bound = dict(zip(positional, arguments, strict=False))
    for name in request.options:
        if name in bound:
            raise ValueError(f"{request.fault}: expected {name} once, found it as an argument and as an option")
        if name not in required and name not in optional:
            expected = f"an option among {', '.join(optional)}" if optional else "no options"
            raise ValueError(f"{request.fault}: expected {expected}, found {name}")
    bound |= request.options
    if len(arguments) > len(positional) or not bound.keys() >= set(required):
        usage = " ".join(name.upper() if name in required else f"[{name.upper()}]" for name in positional)
        received = " ".join(map(str, request.arguments))
        raise ValueError(f"{request.fault}: expected {usage or 'no arguments'}, found {received or 'no arguments'}")
    return bound


def _convert_argument(name: str, value: Any, target_type: Any) -> Any:
    """Converts the argument ``name`` to the type ``target_type``. Raises ``ValueError``, which names the argument."""
    try:
        return msgspec.convert(value, target_type, strict=False)
    except msgspec.ValidationError as error:
        expected = {int: "a whole number", float: "a number", bool: "true or false"}.get(target_type, "text")
        raise ValueError(f"{name}: expected {expected}, found {value!r}") from error
