"""Applies API Priority and Fairness to HTTPS requests.

The first such request starts the watches of FlowSchemas and PriorityLevelConfigurations.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from orchestrator.apimachinery.bounded_cache import BoundedDict
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.flowcontrol.levels import PriorityLevel, PriorityLevelSet, RequestCounts
from orchestrator.apiserver.flowcontrol.schemas import FlowSchema, match_flow_schema, read_schema
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.client.protocol import Identity

GROUP = "flowcontrol.apiserver.k8s.io"
SCHEMAS, LEVELS = "flowschemas", "prioritylevelconfigurations"
CATCH_ALL = "catch-all"
MISSING = "but there is no such object"
MAX_CHOICES = 16_384
"""The most cached results of matching requests to FlowSchemas; a full cache is cleared."""


class FlowTicket:
    """The seat of one request. ``schema`` and ``level`` are None if the FlowSchema or its priority level is missing."""

    __slots__ = ("_control", "_counts", "_flow", "_seat_level", "level", "schema")

    def __init__(self, control: FlowControl, schema: FlowSchema | None, level: PriorityLevel | None, flow: str) -> None:
        self._control = control
        self._counts = level.counts_by_schema[schema.name if schema else CATCH_ALL] if level else RequestCounts()
        self._flow = flow
        self._seat_level: PriorityLevel | None = None
        self.schema = schema
        self.level = level

    @property
    def uids(self) -> tuple[str, str] | None:
        """The uids of FlowSchema and PriorityLevelConfiguration, which the response names."""
        return None if self.schema is None or self.level is None else (self.schema.uid, self.level.uid)

    def take_nowait(self) -> bool:
        """Take a seat if one is free, and return whether it was taken."""
        if self.level is None:
            return True
        seat_level = self._control.levels.take_nowait(self.level)
        if seat_level is not None:
            self._occupy_seat(seat_level)
        return seat_level is not None

    async def take(self) -> None:
        """Wait for a seat. Raises TooManyRequests."""
        if self.level is not None and self._seat_level is None:
            self._occupy_seat(await self._control.levels.take(self.level, self._flow, self._counts))

    def _occupy_seat(self, seat_level: PriorityLevel) -> None:
        self._seat_level = seat_level
        self._counts.dispatched += 1
        self._counts.executing += 1

    def release(self) -> None:
        """Give the seat back. The second call does nothing."""
        seat_level, self._seat_level = self._seat_level, None
        if seat_level is not None and self.level is not None:
            self._counts.executing -= 1
            self._control.levels.release(seat_level, self.level)


class FlowControl:
    """Assigns requests to priority levels by the current FlowSchemas.

    ``follow`` starts to list and watch the resources added to the mirror. ``total`` is the total number of seats.
    """

    def __init__(self, mirror: ObjectMirror, follow: Callable[[], Awaitable[None]], total: int) -> None:
        self.levels = PriorityLevelSet(total)
        self._mirror = mirror
        self._follow = follow
        self.write_status: Callable[[str, Object], None] = lambda name, status: None
        """Writes the status of a FlowSchema, by name. Set by ``FlowControlGate``."""
        self._starting = asyncio.Lock()
        self.ready = False
        self._changed = True
        self._schemas: list[FlowSchema] = []
        self._choices: BoundedDict[tuple[Any, ...], FlowSchema | None] = BoundedDict(MAX_CHOICES)

    async def start(self) -> None:
        """Start to watch FlowSchemas and PriorityLevelConfigurations. Later calls return at once."""
        async with self._starting:
            if not self.ready:
                for plural in (SCHEMAS, LEVELS):
                    self._mirror.add_resource(GROUP, plural)
                    self._mirror.add_listener(GROUP, plural, self._on_configuration_changed)
                await self._follow()
                self.ready = True

    def _on_configuration_changed(self, key: str, before: Object | None, after: Object | None) -> None:
        if before is None or after is None or before.get("spec") != after.get("spec"):
            self._changed = True

    def collect_metrics(self) -> Object:
        """The samples of each level, by its name. A sample is a list, because a message would turn a tuple into one."""
        if self._changed:
            self._reload_configuration()
        return {name: [[*sample] for sample in level.collect_samples()] for name, level in self.levels.by_name.items()}

    def classify_request(self, identity: Identity, attributes: RequestAttributes) -> FlowTicket:
        """Classify a request."""
        if self._changed:
            self._reload_configuration()
        key = (
            identity.user,
            identity.groups,
            attributes.verb,
            attributes.group,
            attributes.full_resource,
            attributes.namespace,
            attributes.path,
        )
        if key not in self._choices:
            self._choices.put(key, match_flow_schema(self._schemas, identity, attributes))
        schema = self._choices[key]
        if schema is None:
            return FlowTicket(self, None, self.levels.by_name.get(CATCH_ALL), identity.user)
        return FlowTicket(
            self,
            schema,
            self.levels.by_name[schema.level],
            f"{schema.name}/{schema.get_flow_name(identity, attributes)}",
        )

    def _reload_configuration(self) -> None:
        """Reload the priority levels and FlowSchemas from the mirror.

        A schema whose level does not exist is ignored, as in Kubernetes.
        """
        self._changed = False
        self._choices.clear()
        self.levels.configure(self._mirror.items(GROUP, LEVELS))
        schemas = []
        for obj in list(self._mirror.items(GROUP, SCHEMAS)):
            schema = read_schema(obj)
            exists = schema.level in self.levels.by_name
            schemas += [schema] if exists else []
            condition = build_dangling_condition(schema.level, exists=exists)
            if not _has_condition(obj, condition):
                self.write_status(schema.name, {"conditions": [condition]})
        self._schemas = sorted(schemas, key=lambda schema: (schema.precedence, schema.name))
        assignments = {(schema.level, schema.name) for schema in schemas}
        for level in self.levels.by_name.values():
            for name in [name for name in level.counts_by_schema if (level.name, name) not in assignments]:
                del level.counts_by_schema[name]  # Open requests still have the counts, but nobody reports them.


def build_dangling_condition(level: str, *, exists: bool) -> Object:
    """The condition that says whether the level of a schema is missing."""
    status, reason, end = ("False", "Found", "and it exists") if exists else ("True", "NotFound", MISSING)
    message = f'This FlowSchema references the PriorityLevelConfiguration object named "{level}" {end}'
    return {"type": "Dangling", "status": status, "reason": reason, "message": message}


def _has_condition(schema: Object, wanted: Object) -> bool:
    conditions = (schema.get("status") or {}).get("conditions") or ()
    return any(wanted.items() <= condition.items() for condition in conditions)
