"""The verbs of an embedded cluster: those of kubectl, and those that control its time."""

from __future__ import annotations

import builtins
from collections.abc import AsyncGenerator, Callable, Coroutine
from contextlib import AbstractContextManager, aclosing, nullcontext
from functools import cached_property
from pathlib import Path
from typing import Any

import msgspec

from actors import Clock
from actors.testing.loop import DeterministicLoop
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, LEASES, Kind
from orchestrator.client.reflector import Query
from orchestrator.composition.identities import MASTERS
from orchestrator.embedding import reference, watching
from orchestrator.embedding.asked import Asked
from orchestrator.embedding.clock import VirtualClock, running_loop
from orchestrator.embedding.door import of_namespace
from orchestrator.embedding.errors import NotServed, TimeIsReal
from orchestrator.embedding.evidence import gather
from orchestrator.embedding.faulty import FaultyCluster
from orchestrator.embedding.fields import Fields, fields
from orchestrator.embedding.goal import Goal, describe, met
from orchestrator.embedding.guest import Guest
from orchestrator.embedding.injection import Faults
from orchestrator.embedding.manifests import Manifest, ManifestError, objects
from orchestrator.embedding.patience import Patience
from orchestrator.embedding.reference import UnknownKind
from orchestrator.embedding.served_door import ServedDoor
from orchestrator.embedding.short_names import of_faults
from orchestrator.embedding.switches import Switches
from orchestrator.embedding.unmet import Evidence, Unmet
from orchestrator.embedding.watching import Seen
from orchestrator.embedding.webhooks import WebhookServing
from orchestrator.store.protocol import Range

POLL_SECONDS = 0.05
"""The longest pause between two checks of what ``wait`` waits for, on the cluster's clock."""
FIRST_POLL_SECONDS = 0.005
"""The first polling interval of ``wait`` in real time, where most goals are met within milliseconds."""
POLL_SHARE = 0.125
"""In real time each pause is this share of the time waited so far, up to ``POLL_SECONDS``: ``wait`` returns at most
that much later than it could."""
QUIET_SECONDS = 1.0
"""A cluster has settled when nothing but heartbeats was written for this long."""
RESTART_SECONDS = 10.0
"""How long ``apply`` retries while the API server restarts."""
INSTANT_SECONDS = 1e-6
"""The extra time that ``advance`` adds, so that the work that is due at its last instant is done too."""
MANAGER = "podium-embedder"
"""The field manager of ``apply``."""
Selection = str | None


class ClusterVerbs(FaultyCluster):
    """What can be asked of a running cluster; ``Cluster`` adds how it is made and started."""

    namespace = "default"
    """The namespace for calls that name none."""
    folder: Path | None = None
    """The directory in which relative paths of manifests are looked up first."""
    replay = ""
    """The command that repeats this run; the message of a failed ``wait`` ends with it."""
    _injected: Clock | None
    """The clock given by the embedder; None: the loop's own."""

    @cached_property
    def _webhooks(self) -> builtins.list[WebhookServing]:
        return []

    @cached_property
    def faults(self) -> Faults:
        """Makes parts of this cluster fail, and repairs them."""
        return Faults(self, self._passing)

    def make_door(self, *args: Any, **options: Any) -> ServedDoor:
        door = super().make_door(*args, **options)
        door.switches = Switches(self)
        return door

    def _passing(self) -> AbstractContextManager[None]:
        """Within this context virtual time advances; real time always does."""
        clock = self._injected
        return clock.passing() if isinstance(clock, VirtualClock) else nullcontext()

    def _asking(self) -> AbstractContextManager[None]:
        """The context for the API requests of verbs such as ``apply``. Virtual time advances in it as in ``_passing``,
        unless the cluster serves HTTPS: its HTTPS clients run in real time."""
        return nullcontext() if self.config.listen is not None else self._passing()

    # The verbs of kubectl

    async def apply(self, manifest: Manifest, *, namespace: str = "") -> builtins.list[Fields]:
        """Server-side apply of every object in YAML text, in a file or folder, or given as dicts.

        Raises ``StatusError`` for an object that the server refuses, ``ManifestError`` for an unreadable manifest.
        """
        found = list(objects(manifest, self.folder))
        if not found:
            raise ManifestError(str(manifest), "there is no object in it")
        return [await self._apply_one(obj, namespace or self.namespace) for obj in found]

    async def _apply_one(self, obj: Object, namespace: str) -> Fields:
        kind = reference.kind_of_object(obj) or await self._custom(obj["kind"].lower(), obj["apiVersion"])
        if kind.namespaced:
            obj = {**obj, "metadata": {"namespace": namespace, **obj["metadata"]}}
        clock = self.system.clock
        end = clock.monotonic() + RESTART_SECONDS
        with self._asking():
            while True:  # apply is idempotent
                try:
                    return _as_fields(await self.client.apply(kind, obj, manager=MANAGER))
                except TransportError:
                    if clock.monotonic() >= end:
                        raise
                    await clock.sleep(POLL_SECONDS)

    async def get(self, what: str, name: str = "", *, namespace: str = "") -> Fields:
        """``get("deployment/web")`` or ``get("deployment", "web")``. Raises ``StatusError``: 404 if it does not
        exist."""
        kind, name = await self._one(what, name)
        return _as_fields(await self.client.get(kind, name, namespace or self.namespace))

    async def find(self, what: str, name: str = "", *, namespace: str = "") -> Fields | None:
        """Like ``get``, but returns None if the object does not exist."""
        try:
            return await self.get(what, name, namespace=namespace)
        except StatusError as refusal:
            if refusal.code == 404:
                return None
            raise

    async def why(self, what: str, name: str = "", *, namespace: str = "", chain: bool = False) -> str:
        """The root cause of the object's state and the next step, as the first line of ``podium why``.

        "" if nothing is wrong. With ``chain`` the other lines follow: the writes that led to the state.
        """
        from orchestrator.embedding.reasons import chain_lines, find_reason

        kind, name = await self._one(what, name)
        place = (namespace or self.namespace) if kind.namespaced else ""
        found = await find_reason(self.client, self.api, MASTERS, kind, name, place)
        first = "" if found is None else found.line
        if not chain:
            return first
        with self._asking():
            more = await chain_lines(self.api, self.config, kind, name, place, self.system.clock.time())
        return "\n".join([first, *more]).lstrip()

    async def list(
        self, what: str, *, namespace: Selection = "", selector: str = "", fields: str = "", **labels: str
    ) -> builtins.list[Fields]:
        """The objects of a kind that match ``labels`` (``app="web"``) and ``selector``. Namespace None means all."""
        kind = await self.kind(what)
        place = (namespace or self.namespace) if namespace is not None else None
        chosen = _selector(selector, labels)
        found = await self.client.list(kind, place if kind.namespaced else None, labels=chosen, fields=fields)
        return [_as_fields(obj) for obj in found.objects()]

    async def delete(
        self, what: str, name: str = "", *, namespace: str = "", propagation: str = "", grace_seconds: int | None = None
    ) -> None:
        """Request the deletion; ``wait(what, "deleted")`` waits until the object is gone. Raises ``StatusError``."""
        kind, name = await self._one(what, name)
        options: dict[str, Any] = {"propagation": propagation} if propagation else {}
        if grace_seconds is not None:
            options["grace_seconds"] = grace_seconds
        await self.client.delete(kind, name, namespace or self.namespace, **options)

    async def watch(
        self, what: str, *, namespace: Selection = "", selector: str = "", revision: int = 0, **labels: str
    ) -> AsyncGenerator[Seen, None]:
        """Every change from now on, or after ``revision``, in order."""
        kind = await self.kind(what)
        place = (namespace or self.namespace) if namespace is not None and kind.namespaced else ""
        chosen = _selector(selector, labels)
        changes = watching.watch(self.system, self.client, Query(kind, place, chosen), revision)
        with self._asking():
            async with aclosing(changes):
                async for seen in changes:
                    yield seen

    async def wait(
        self, what: str, goal: Goal = "Ready", *, namespace: str = "", timeout: float = 60.0
    ) -> Fields | None:
        """Return the object as soon as it meets ``goal``; None for "deleted". ``timeout`` is on the cluster's clock.

        ``goal`` is a condition ("Available", "Ready=False"), "phase=Running", "exists", "deleted", or a function of the
        object. Raises ``Unmet``, whose message says what was missing.
        """
        kind, name = await self._one(what, "")
        clock, holds = self.system.clock, met(goal)
        began = clock.monotonic()
        end = began + timeout
        patience = Patience(self.door, timeout)
        first = POLL_SECONDS if self.virtual else FIRST_POLL_SECONDS
        with self._passing():
            while True:
                found = await self._look(kind, name, namespace or self.namespace)
                if holds(found):
                    return found
                now = clock.monotonic()
                if now >= end:
                    if not (self.virtual and await patience.lasts()):
                        break
                    if patience.renewed():
                        end = now + timeout
                    continue
                await clock.sleep(min(max(first, POLL_SHARE * (now - began)), POLL_SECONDS))
            evidence = await gather(self.client, self.store, kind, found)
        raise Unmet(reference.title(kind, name), describe(goal), timeout, evidence, self.replay)

    async def _look(self, kind: Kind, name: str, namespace: str) -> Fields | None:
        try:
            return _as_fields(await self.client.get(kind, name, namespace))
        except TransportError:
            return None
        except StatusError as refusal:
            if refusal.code == 404 or refusal.code >= 500:
                return None
            raise

    def kubeconfig(self, *, namespace: str = "") -> str:
        """An administrator's kubeconfig, as text, for the cluster's namespace or another. Raises ``NotServed``."""
        if self.pki is None:
            raise NotServed
        return of_namespace(self.pki.kubeconfig, namespace or self.namespace)

    def asked(self, who: str = "*", *, verb: str = "*", path: str = "*") -> builtins.list[Asked]:
        """The latest requests of HTTPS clients, oldest first. The patterns match as they do for faults."""
        return list(self.asked_log.find(who, verb, path))

    async def beside(self, program: Coroutine[Any, Any, Any], *, end: Callable[[], object] | None = None) -> Guest:
        """Run ``program`` beside the cluster, on an event loop of its own that uses the cluster's clock.

        ``end`` is called on that loop to ask it to end; by default it is cancelled. Raises ``NotServed``.
        """
        if self.config.listen is None:
            program.close()
            raise NotServed
        guest = Guest(program, self.system.clock, end=end)
        self.guests.add(guest)
        return guest

    def webhooks(self, port: int = 0) -> WebhookServing:
        """A port on loopback, by default a free one, and a certificate with which this machine can serve admission
        webhooks. Its files last as long as the cluster."""
        self._webhooks.append(made := WebhookServing(port))
        return made

    async def kind(self, word: str) -> Kind:
        """The built-in or custom kind that ``word`` names. Raises ``UnknownKind``."""
        return reference.built_in(word) or await self._custom(word.lower())

    async def _custom(self, word: str, api_version: str = "") -> Kind:
        definitions = (await self.client.list(CUSTOMRESOURCEDEFINITIONS)).objects()
        group, _, version = api_version.partition("/")
        found = reference.custom(definitions).get(f"{word}.{group}" if group else word)
        if found is None:
            raise UnknownKind(f"{word} of {api_version}" if api_version else word)
        return msgspec.structs.replace(found, version=version) if version else found

    async def _one(self, what: str, name: str) -> tuple[Kind, str]:
        word, _, rest = what.partition("/")
        if not (name or rest):
            raise ValueError(f"expected a kind and a name such as deployment/web, found {what!r}")
        return await self.kind(word), name or rest

    # Time

    @property
    def virtual(self) -> bool:
        """Whether the cluster runs in virtual time."""
        return isinstance(self._injected, VirtualClock) or isinstance(running_loop(), DeterministicLoop)

    async def advance(
        self, seconds: float = 0.0, *, minutes: float = 0.0, hours: float = 0.0, days: float = 0.0
    ) -> None:
        """Let this much time pass, and do everything that falls due. Raises ``TimeIsReal``."""
        if not self.virtual:
            raise TimeIsReal("advance()")
        total = seconds + 60.0 * minutes + 3600.0 * hours + 86_400.0 * days
        with self._passing():
            await self.system.clock.sleep(total)
            await self.system.clock.sleep(INSTANT_SECONDS)

    async def pause(self, seconds: float) -> None:
        """Wait for ``seconds`` on the cluster's clock, real or virtual."""
        with self._passing():
            await self.system.clock.sleep(seconds)

    async def settle(self, *, quiet: float = QUIET_SECONDS, timeout: float = 600.0) -> None:
        """Wait until only heartbeats were written for ``quiet`` seconds. Raises ``Unmet``."""
        clock = self.system.clock
        end = clock.monotonic() + timeout
        before: dict[str, int] = {}
        with self._passing():
            while (now := await self.written()) != before:
                if clock.monotonic() >= end:
                    raise Unmet("the cluster", "to settle", timeout, Evidence(None), self.replay)
                before = now
                await clock.sleep(quiet)

    async def written(self) -> dict[str, int]:
        """The revision of each key in the store except heartbeats."""
        reply = await self.store.ask(Range(""))
        return {value.key: value.mod_revision for value in reply.values if not value.key.startswith(LEASES.prefix)}

    # The methods of ``faults``, under their short names

    do = of_faults(Faults.do)
    kill = of_faults(Faults.kill)
    power_off = of_faults(Faults.power_off)
    revive = of_faults(Faults.revive)
    partition = of_faults(Faults.partition)
    drop = of_faults(Faults.drop)
    delay = of_faults(Faults.delay)
    refuse = of_faults(Faults.refuse)
    time_out = of_faults(Faults.time_out)
    outage = of_faults(Faults.outage)
    cut_watches = of_faults(Faults.cut_watches)
    slow_disk = of_faults(Faults.slow_disk)
    fail_pull = of_faults(Faults.fail_pull)
    clock_skew = of_faults(Faults.clock_skew)
    suffer = of_faults(Faults.suffer)
    heal = of_faults(Faults.heal)


def _as_fields(obj: Object) -> Fields:
    held = fields(obj)
    assert isinstance(held, Fields), "an object is a mapping"
    return held


def _selector(selector: str, labels: dict[str, str]) -> str:
    return ",".join([*([selector] if selector else []), *(f"{name}={value}" for name, value in labels.items())])
