"""The verbs of an embedded cluster: those of kubectl, and those that control its time."""

from __future__ import annotations

import builtins
from collections import Counter, deque
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterable, Mapping, Sequence
from contextlib import closing, suppress
from functools import cached_property, partial
from pathlib import Path
from subprocess import CompletedProcess
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal, Self, overload

import msgspec

from actors import Ref, System
from orchestrator.api.files.refusals import explain_refusal
from orchestrator.api.rollout_state import get_rollout_state
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError, no_such_route
from orchestrator.client import requests
from orchestrator.client.client import Client, decode_response
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, HORIZONTALPODAUTOSCALERS, Kind
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.reflector import WatchQuery
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.controllers.framework.reconciler import (
    describe_failing_controllers,
    describe_stalled_controllers,
    list_busy_controllers,
    list_reported_generations,
)
from orchestrator.embedding import kind_names
from orchestrator.embedding.errors import NotServed, TimeIsReal
from orchestrator.embedding.evidence import gather_evidence, has_lost_ready_pods
from orchestrator.embedding.fields import Fields, wrap_object
from orchestrator.embedding.goal import (
    ROLLED_OUT,
    DeletionGoal,
    FunctionGoal,
    Goal,
    build_goal_predicate,
    depends_only_on_object,
    describe_goal,
    has_outdated_status,
    is_condition_goal,
    relies_on_status,
)
from orchestrator.embedding.https_setup import set_kubeconfig_namespace
from orchestrator.embedding.injection.fault_delegation import delegate_to_faults
from orchestrator.embedding.injection.injector import Faults
from orchestrator.embedding.kind_names import UnknownKind
from orchestrator.embedding.manifests import Manifest, ManifestError, load_manifests
from orchestrator.embedding.objects import writing
from orchestrator.embedding.objects.client_models import Model
from orchestrator.embedding.objects.selection import build_label_selector, choose_namespace
from orchestrator.embedding.objects.watch import Watch
from orchestrator.embedding.request_log import LoggedRequest
from orchestrator.embedding.runtime import EmbeddedRuntime
from orchestrator.embedding.service_accounts import ServiceAccount, fetch_identity
from orchestrator.embedding.unmet import Evidence, Unmet
from orchestrator.embedding.virtual_time.guest import Guest
from orchestrator.embedding.virtual_time.handlers import describe_running_handlers
from orchestrator.embedding.virtual_time.wait_extension import WaitExtension
from orchestrator.embedding.wait_pauses import POLL_SECONDS, WaitPauses
from orchestrator.embedding.webhooks import WebhookServing
from orchestrator.kubelet.runtime.behaviour import Rule, describe_rule
from orchestrator.kubelet.runtime.notices import Cause

if TYPE_CHECKING:
    from orchestrator.controllers.framework.controller import Controller

QUIET_SECONDS = 1.0
"""A cluster has settled when nothing but heartbeats was written for this long."""
RESTART_SECONDS = 10.0
"""How long ``apply`` retries while the API server restarts, or while a new namespace lacks its ServiceAccount."""
NO_DEFAULT_ACCOUNT = 'serviceaccount "default" not found'
ESTABLISH_SECONDS = 10.0
"""How long a verb waits for the CustomResourceDefinition of its kind to be established."""
INSTANT_SECONDS = 1e-6
"""The extra time that ``advance`` adds, so that the work that is due at its last instant is done too."""
MAX_DELETIONS = 1000
_BY_KIND_NAME = "kind-name"
NamespaceSelection = str | None


def _expose_runtime_attribute(name: str, description: str) -> Any:
    """A property that reads and writes the runtime's attribute ``name``."""

    def read(cluster: ClusterVerbs) -> Any:
        return getattr(cluster._runtime, name)

    read.__doc__ = description
    return property(
        read,
        lambda cluster, value: setattr(cluster._runtime, name, value),
        lambda cluster: delattr(cluster._runtime, name),
    )


class ClusterVerbs:
    """The operations on a running cluster; ``Cluster`` adds how it is created."""

    _runtime: EmbeddedRuntime
    namespace = "default"
    """The namespace for calls that name none."""
    folder: Path | None = None
    """The directory in which relative paths of manifests are looked up first."""
    replay = ""
    """The command that repeats this run; the message of a failed ``wait`` ends with it."""
    client: Client = _expose_runtime_attribute("client", "The typed client, with an administrator's rights.")
    system: System = _expose_runtime_attribute("system", "The actor system that runs the cluster's components.")
    config: ClusterConfig = _expose_runtime_attribute("config", "The settings. Replace them only before the start.")
    off: set[str] = _expose_runtime_attribute("off", "The nodes without power.")
    counts: Counter[str] = _expose_runtime_attribute("counts", "How often each fault and each of its effects occurred.")

    async def __aenter__(self) -> Self:
        await self._runtime.__aenter__()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._runtime.explain_failure(error)
        await self._runtime.__aexit__(kind, error, traceback)
        if error is None:
            self._runtime.raise_controller_loop()

    @cached_property
    def _webhook_servings(self) -> builtins.list[WebhookServing]:
        return []

    @cached_property
    def _deletions(self) -> deque[tuple[tuple[str, str, str], str]]:
        """The key and UID of each object that ``delete`` has removed since the program last read or wrote an object.

        A controller may replace such an object before the program begins to wait for the deletion.
        """
        return deque(maxlen=MAX_DELETIONS)

    @cached_property
    def faults(self) -> Faults:
        """Makes parts of this cluster fail, and repairs them."""
        return Faults(self._runtime, self._runtime.let_time_pass)

    # The verbs of kubectl

    async def apply(self, manifest: Manifest, *, namespace: str = "") -> builtins.list[Fields]:
        """Server-side apply of every object in YAML text, in a file or folder, or given as dicts or models.

        For an object that was read from the cluster and then changed, only the changes are written.
        Raises ``StatusError`` for an object that the server refuses, ``ManifestError`` for an unreadable manifest.
        """
        documents = list(load_manifests(manifest, self.folder))
        if not documents:
            raise ManifestError(str(manifest), "there is no object in it")
        applied = []
        for document in documents:
            try:
                applied.append(await self._apply_object(document.object, namespace or self.namespace))
            except StatusError as error:
                if document.text:
                    error.add_note(explain_refusal(document, error))
                raise
        return applied

    async def _apply_object(self, obj: Object, namespace: str) -> Fields:
        self._deletions.clear()
        kind = kind_names.kind_of_object(obj) or await self._find_custom_kind(obj["kind"].lower(), obj["apiVersion"])
        clock = self.system.clock
        deadline = clock.monotonic() + RESTART_SECONDS
        with self._runtime.request_time_context():
            while True:  # apply is idempotent
                try:
                    return wrap_object(await writing.apply_object(self.client, kind, obj, namespace))
                except (TransportError, StatusError) as error:
                    # With delays, a missing wait for a new namespace must fail as it does on Kubernetes.
                    awaits_account = NO_DEFAULT_ACCOUNT in str(error) and not self._runtime.config.delays
                    if not (isinstance(error, TransportError) or awaits_account) or clock.monotonic() >= deadline:
                        raise
                    await clock.sleep(POLL_SECONDS)

    async def patch(
        self,
        what: str,
        changes: Mapping[str, Any] | Model | Sequence[Mapping[str, Any]],
        *,
        namespace: str = "",
        subresource: str = "",
    ) -> Fields:
        """Change some fields and return the object: ``patch("deployment/web", {"spec": {"replicas": 5}})``.

        A dict is a strategic merge patch, or for a custom kind a merge patch; None removes a field. A list is a JSON
        patch. Changes of the status go to its subresource. Raises ``StatusError``.
        """
        kind, name = await self._resolve_kind_and_name(what, "")
        self._deletions.clear()
        scope = namespace or self.namespace
        return wrap_object(await writing.patch_object(self.client, kind, name, scope, changes, subresource=subresource))

    async def get(self, what: str, name: str = "", *, namespace: str = "") -> Fields:
        """Read one object: ``get("deployment/web")`` or ``get("deployment", "web")``.

        Raises ``StatusError``: 404 if it does not exist.
        """
        kind, name = await self._resolve_kind_and_name(what, name)
        self._deletions.clear()
        return wrap_object(await self.client.get(kind, name, namespace or self.namespace))

    async def find(self, what: str, name: str = "", *, namespace: str = "") -> Fields | None:
        """Like ``get``, but returns None if the object does not exist."""
        try:
            return await self.get(what, name, namespace=namespace)
        except StatusError as error:
            if error.code == 404:
                return None
            raise

    async def why(self, what: str, name: str = "", *, namespace: str = "", chain: bool = False) -> str:
        """The root cause of the object's state and the next step, as the first line of ``podium why``.

        "" if nothing is wrong. With ``chain``, as with ``--history``, the writes that led to the state follow, and
        the first line of an object without a problem has the facts that decide its behaviour.
        """
        from orchestrator.diagnostics.other import explain_unobserved
        from orchestrator.embedding.diagnosis import causal_chain_lines, find_reason, read_cluster_log, summarize_facts

        kind, name = await self._resolve_kind_and_name(what, name)
        scope = (namespace or self.namespace) if kind.namespaced else ""
        obj, obstacle = await self._wait_for_status(kind, name, scope)
        now, api = self.system.clock.time(), self._runtime.api
        read_log = partial(read_cluster_log, self.system, api)
        with self._runtime.request_time_context():
            reason = await find_reason(self.client, api, ADMIN_IDENTITY, kind, name, scope, now, read_log)
        if reason is None and obj is not None and obstacle:
            reason = explain_unobserved(kind_names.object_title(kind, name))
        first_line = "" if reason is None else reason.line
        if not chain:
            return first_line
        with self._runtime.request_time_context():
            first_line = first_line or await summarize_facts(api, kind, name, scope, now)
            other_lines = await causal_chain_lines(api, self.config, kind, name, scope, self.system.clock.time())
        return "\n".join([first_line, *other_lines])

    async def _wait_for_status(self, kind: Kind, name: str, namespace: str) -> tuple[Fields | None, str]:
        """Give the object's controller a moment to report on the last change. Returns what ``_poll_object`` does."""
        deadline = self.system.clock.monotonic() + QUIET_SECONDS
        while True:
            obj, obstacle = await self._poll_object(kind, name, namespace)
            if not obstacle or self.system.clock.monotonic() >= deadline:
                return obj, obstacle
            await self.pause(POLL_SECONDS)

    async def list(
        self, /, what: str, *, namespace: NamespaceSelection = "", selector: str = "", fields: str = "", **labels: str
    ) -> builtins.list[Fields]:
        """The objects of a kind that match ``labels`` (``app="web"``) and ``selector``. Namespace None means all."""
        kind = await self.kind(what)
        self._deletions.clear()
        scope, label_selector = choose_namespace(namespace, self.namespace), build_label_selector(selector, labels)
        listing = await self.client.list(kind, scope if kind.namespaced else None, labels=label_selector, fields=fields)
        return [wrap_object(item) for item in listing.items]

    async def delete(
        self, what: str, name: str = "", *, namespace: str = "", propagation: str = "", grace_seconds: int | None = None
    ) -> None:
        """Request the deletion; ``wait(what, "deleted")`` waits until the object is gone. Raises ``StatusError``."""
        kind, name = await self._resolve_kind_and_name(what, name)
        scope, policy, want = namespace or self.namespace, propagation or "", ResponseDetail.OBJECT
        request = requests.delete(kind, name, scope, propagation=policy, grace_seconds=grace_seconds, want=want)
        deleted = decode_response(await self.client.request(request))  # The object, or a Status with details.
        if uid := deleted.get("metadata", {}).get("uid") or deleted.get("details", {}).get("uid"):
            self._deletions.append(((kind.label, scope, name), uid))

    def watch(
        self, /, what: str, *, namespace: NamespaceSelection = "", selector: str = "", revision: int = 0, **labels: str
    ) -> Watch:
        """Every change from this call on, or after ``revision``, in order."""
        scope = choose_namespace(namespace, self.namespace) or ""
        label_selector = build_label_selector(selector, labels)

        async def resolve_query() -> WatchQuery:
            kind = await self.kind(what)
            return WatchQuery(kind, scope if kind.namespaced else "", label_selector)

        return Watch(self._runtime, resolve_query, revision)

    async def wait(
        self, what: str, goal: Goal = "Ready", *, namespace: str = "", timeout: float = 60.0
    ) -> Fields | Any:  # With ``None`` here, type checkers would demand a check after every goal.
        """Return the object as soon as it meets ``goal``; None for "deleted". ``timeout`` is on the cluster's clock.

        ``goal`` is a condition ("Available", "Ready=False"), "phase=Running", "rolled-out" (as ``kubectl rollout
        status``), "exists", "deleted" (also if a new object has taken the name), or a function of the object, which may
        read fields that do not exist yet. A status counts only if it describes the object's last change. Raises
        ``Unmet``, which says the cause.
        """
        kind, name = await self._resolve_kind_and_name(what, "")
        if kind.label == HORIZONTALPODAUTOSCALERS.label and is_condition_goal(goal):
            kind = HORIZONTALPODAUTOSCALERS  # autoscaling/v1 has no conditions.
        clock, is_met = self.system.clock, build_goal_predicate(goal)
        deletions = [entry for entry in self._deletions if entry[0] == (kind.label, namespace or self.namespace, name)]
        if goal == "deleted":
            is_met = DeletionGoal(deletions[-1][1] if deletions else "")
        else:
            self._deletions.clear()
        start_time = clock.monotonic()
        deadline = start_time + timeout
        extension = WaitExtension(self._runtime.http_server, timeout)
        scope = namespace or self.namespace if kind.namespaced else ""
        is_polled = not depends_only_on_object(goal)
        pauses = WaitPauses(self._runtime, WatchQuery(kind, scope, fields=f"metadata.name={name}"))
        with self._runtime.let_time_pass(), closing(pauses):
            while True:
                obj, obstacle = await self._poll_object(kind, name, namespace or self.namespace)
                if obj is None and not obstacle and is_met(None):
                    self._forget_deletions(deletions)
                    return None
                if obj is not None and is_met(obj):
                    if goal == "deleted":
                        self._forget_deletions(deletions)
                        return None
                    is_maintained = kind.kind.lower() not in self._runtime.stopped_controllers
                    if not obstacle and is_maintained and await has_lost_ready_pods(self.client, kind, obj):
                        obstacle = "its status counts pods that are no longer ready"
                    if not (obstacle and relies_on_status(is_met, obj)):
                        return obj
                elif obj is not None and goal == ROLLED_OUT:
                    obstacle, _, has_failed = get_rollout_state(obj)
                    if has_failed:
                        break
                now = clock.monotonic()
                if now >= deadline:
                    if not (self.virtual and await extension.wait_for_clients()):
                        break
                    if extension.has_new_requests():
                        deadline = now + timeout
                    continue
                await pauses.pause(now - start_time, deadline - now, partial(is_met, obj) if is_polled else None)
            evidence = await gather_evidence(self._runtime, kind, obj)
        if not obstacle and isinstance(is_met, FunctionGoal) and is_met.error is not None:
            obstacle = f"it raises {type(is_met.error).__name__}: {is_met.error}"
        elif not obstacle and isinstance(is_met, FunctionGoal) and is_met.returns_none:
            obstacle = "it returns None, and a goal must return a true value"
        key = f"{namespace or self.namespace}/{name}" if kind.namespaced else name
        problems = describe_stalled_controllers(self.system) + describe_failing_controllers(self.system, kind, key)
        problems += [f"account {text}" for text in self._runtime.record.list_texts(Cause.PERMISSION)]
        handlers = describe_running_handlers(self._runtime.guests.list_loops()) if self.virtual else ()
        evidence = msgspec.structs.replace(evidence, obstacle=obstacle, controllers=problems, handlers=handlers)
        raise Unmet(kind_names.object_title(kind, name), describe_goal(goal), timeout, evidence, self.replay)

    def _forget_deletions(self, deletions: Iterable[tuple[tuple[str, str, str], str]]) -> None:
        """A remembered deletion satisfies one wait."""
        for entry in deletions:
            if entry in self._deletions:
                self._deletions.remove(entry)

    async def _poll_object(self, kind: Kind, name: str, namespace: str) -> tuple[Fields | None, str]:
        """The object, and why the result may not describe the present; "" if it does."""
        # Read first: a controller may report on a generation after the object was read.
        reported = list_reported_generations(self.system, kind, f"{namespace}/{name}" if kind.namespaced else name)
        try:
            obj = wrap_object(await self.client.get(kind, name, namespace))
        except (TransportError, StatusError) as error:
            if isinstance(error, TransportError) or error.code >= 500:
                return None, f"it cannot be read: {error}"
            if error.code == 404:
                return None, ""
            raise
        return obj, "its controller has not reported on its last change" if has_outdated_status(obj, reported) else ""

    def kubeconfig(self, *, namespace: str = "") -> str:
        """An administrator's kubeconfig, as text, for the cluster's namespace or another. Raises ``NotServed``."""
        if self._runtime.pki is None:
            raise NotServed
        return set_kubeconfig_namespace(self._runtime.pki.kubeconfig, namespace or self.namespace)

    def list_requests(self, who: str = "*", *, verb: str = "*", path: str = "*") -> builtins.list[LoggedRequest]:
        """The latest requests of HTTPS clients and of ``run``, oldest first. The patterns match as for faults."""
        return list(self._runtime.request_log.find(who, verb, path))

    async def beside(self, program: Coroutine[Any, Any, Any], *, end: Callable[[], object] | None = None) -> Guest:
        """Run ``program`` beside the cluster, on an event loop of its own that uses the cluster's clock.

        ``end`` is called on that loop to ask it to end; by default it is cancelled. Raises ``NotServed``.
        """
        if self.config.listen is None:
            program.close()
            raise NotServed
        guest = Guest(program, self.system.clock, end=end)
        self._runtime.guests.add(guest)
        return guest

    def webhooks(self, port: int = 0) -> WebhookServing:
        """A port on loopback, by default a free one, and a certificate with which this machine can serve admission
        webhooks. Its files last as long as the cluster."""
        self._webhook_servings.append(serving := WebhookServing(port))
        return serving

    async def kind(self, word: str) -> Kind:
        """The built-in or custom kind that ``word`` names. Raises ``UnknownKind``."""
        kind = kind_names.find_builtin_kind(word) or await self._find_custom_kind(word.lower())
        if self._runtime.components.server_config.features.hides(kind.group, kind.version, kind.resource):
            raise no_such_route()
        return kind

    async def _find_custom_kind(self, word: str, api_version: str = "") -> Kind:
        group, _, version = api_version.partition("/")
        kind_name = f"{word}.{group}" if group else word
        definitions = await self._fetch_definitions(kind_name)
        kind = kind_names.custom_kinds_by_name(definitions).get(kind_name)
        if kind is None:
            raise UnknownKind(f"{word} of {api_version}" if api_version else word)
        name = f"{kind.resource}.{kind.group}"
        definition = next(definition for definition in definitions if definition["metadata"]["name"] == name)
        if not build_goal_predicate("Established")(definition):
            await self._wait_until_established(name)
        return msgspec.structs.replace(kind, version=version) if version else kind

    async def _fetch_definitions(self, kind_name: str) -> builtins.list[Object]:
        """Fetch the definition that has this name in the cache. If the cache is out of date, fetch all definitions."""
        indexes = {_BY_KIND_NAME: kind_names.index_by_kind_names}
        cache = await self._runtime.informers.cache(CUSTOMRESOURCEDEFINITIONS, indexes)
        if keys := cache.index(_BY_KIND_NAME).get(kind_name):
            with suppress(StatusError):
                definitions = [await self.client.get(CUSTOMRESOURCEDEFINITIONS, min(keys))]
                if kind_name in kind_names.custom_kinds_by_name(definitions):
                    return definitions
        return (await self.client.list(CUSTOMRESOURCEDEFINITIONS)).objects()

    async def _wait_until_established(self, definition_name: str) -> None:
        """Raises ``StatusError`` 404, with the cause in a note, if the definition is not established in time."""
        try:
            await self.wait(f"crd/{definition_name}", "Established", timeout=ESTABLISH_SECONDS)
        except Unmet as unmet:
            error = no_such_route()
            error.add_note(str(unmet))
            raise error from None

    async def _resolve_kind_and_name(self, kind_or_title: str, name: str) -> tuple[Kind, str]:
        word, _, rest = kind_or_title.partition("/")
        if not (name or rest):
            raise ValueError(f"expected a kind and a name such as deployment/web, found {kind_or_title!r}")
        if name and rest and name != rest:
            raise ValueError(f"expected one name, found {kind_or_title!r} and {name!r}; a namespace is namespace=...")
        return await self.kind(word), name or rest

    # Containers

    @overload
    async def logs(
        self,
        what: str,
        *,
        container: str = "",
        namespace: str = "",
        previous: bool = False,
        tail: int | None = None,
        follow: Literal[False] = False,
    ) -> str: ...
    @overload
    async def logs(
        self,
        what: str,
        *,
        container: str = "",
        namespace: str = "",
        previous: bool = False,
        tail: int | None = None,
        follow: Literal[True],
    ) -> AsyncGenerator[str]: ...
    async def logs(
        self,
        what: str,
        *,
        container: str = "",
        namespace: str = "",
        previous: bool = False,
        tail: int | None = None,
        follow: bool = False,
    ) -> str | AsyncGenerator[str]:
        """The log of a container of a pod, a workload or a Service: ``logs("job/migrate")``. Raises ``StatusError``.

        ``previous`` selects the run before the last restart, and ``tail`` the number of last lines. With ``follow``,
        the result is an iterator of lines that ends with the container.
        """
        from orchestrator.embedding.containers.sessions import iter_log_lines, locate_pod

        if tail is not None and tail < 0:
            raise ValueError(f"tail: expected a number of lines or None, found {tail}")
        location = await locate_pod(self._runtime, await self._find_target_pod(what, namespace), "log", container)
        lines = iter_log_lines(self._runtime, location, previous=previous, tail_lines=tail, follow=follow)
        return lines if follow else "".join([line async for line in lines])

    @overload
    async def exec(
        self,
        what: str,
        command: Sequence[str],
        *,
        container: str = "",
        namespace: str = "",
        input: str | bytes = "",
        timeout: float = 60.0,
        text: Literal[True] = True,
    ) -> CompletedProcess[str]: ...
    @overload
    async def exec(
        self,
        what: str,
        command: Sequence[str],
        *,
        container: str = "",
        namespace: str = "",
        input: str | bytes = "",
        timeout: float = 60.0,
        text: Literal[False],
    ) -> CompletedProcess[bytes]: ...
    async def exec(
        self,
        what: str,
        command: Sequence[str],
        *,
        container: str = "",
        namespace: str = "",
        input: str | bytes = "",
        timeout: float = 60.0,
        text: bool = True,
    ) -> CompletedProcess[Any]:
        """Run a command in a container, without a shell: ``exec("pod/db", ["psql", "-c", "select 1"])``.

        The result has ``returncode``, ``stdout`` and ``stderr``, as that of ``subprocess.run``. With ``text=False``,
        the output is unchanged bytes. Raises ``StatusError``, and ``subprocess.TimeoutExpired`` after
        ``timeout`` real seconds.
        """
        from orchestrator.embedding.containers.sessions import run_command

        if isinstance(command, str | bytes) or not command:
            raise ValueError(f'command: expected a list such as ["sh", "-c", "date"], found {command!r}')
        pod, words = await self._find_target_pod(what, namespace), list(map(str, command))
        stdin = input.encode() if isinstance(input, str) else input
        result = await run_command(self._runtime, pod, words, container=container, stdin=stdin, timeout=timeout)
        outputs = (data.decode(errors="replace") if text else data for data in (result.stdout, result.stderr))
        return CompletedProcess(words, result.returncode, *outputs)

    async def port_forward(self, what: str, port: int | str, *, namespace: str = "") -> tuple[str, int]:
        """A local host and port that lead to a TCP port of a pod, a workload or a Service until the cluster stops.

        ``port`` is a number or a name. Raises ``StatusError`` if the object has no pod or no such port.
        """
        from orchestrator.embedding.containers.port_forward import PortForward

        kind, name = await self._resolve_kind_and_name(what, "")
        return await PortForward(self._runtime, kind, name, namespace or self.namespace, port).start()

    async def _find_target_pod(self, what: str, namespace: str) -> Object:
        from orchestrator.embedding.containers.targets import find_pod

        kind, name = await self._resolve_kind_and_name(what, "")
        return await find_pod(self.client, kind, name, namespace or self.namespace)

    # Nodes and controllers

    def node_names(self) -> builtins.list[str]:
        """The names of this cluster's nodes."""
        return self._runtime.node_names()

    def behave(self, *rules: Rule) -> None:
        """Set how containers behave from now on, in place of earlier rules; the first matching rule applies.

        Raises ``ValueError`` unless the nodes are simulated.
        """
        if rules and (runtime := self._runtime.node_factory.runtime) != "simulated":
            raise ValueError(f"behave: {describe_real_runtime(runtime)}")
        for rule in (rule for rule in self._runtime.rules if rule not in rules):
            self._runtime.record.replace_rule(describe_rule(rule))
        self._runtime.behave(*rules)

    async def run(
        self, /, controller: type[Controller], name: str = "", *, service_account: str = "", **arguments: Any
    ) -> Ref[Any]:
        """Run the program's own controller beside the built-in ones. ``arguments`` go to its constructor.

        It has the rights of ``service_account`` (``NAME`` or ``NAMESPACE/NAME``), by default an administrator's. Faults
        and ``list_requests`` know it by ``name``, by default that of its class in lower case.
        """
        from orchestrator.embedding.own_controllers.hosting import start_own_controller

        identity = ADMIN_IDENTITY
        if service_account:
            identity = await fetch_identity(self.client, ServiceAccount.parse(service_account, self.namespace))
            self._runtime.response_notices.operator_users.add(identity.user)
        name = name or controller.__name__.lower()
        return await start_own_controller(self._runtime, controller, name, identity, arguments)

    async def stop_controller(self, name: str) -> None:
        """Turn off a built-in controller, such as "deployment", so that the program can write statuses in its place."""
        await self._runtime.switch_controller(name, is_running=False)

    async def start_controller(self, name: str) -> None:
        """Turn a built-in controller on again."""
        await self._runtime.switch_controller(name, is_running=True)

    # Time

    def age(self) -> float:
        """Seconds since the start, on the cluster's clock."""
        return self._runtime.age()

    @property
    def virtual(self) -> bool:
        """Whether the cluster runs in virtual time."""
        return self._runtime.is_virtual

    async def advance(
        self, seconds: float = 0.0, *, minutes: float = 0.0, hours: float = 0.0, days: float = 0.0
    ) -> None:
        """Let this much time pass, and do everything that falls due. Raises ``TimeIsReal``."""
        if not self.virtual:
            raise TimeIsReal("advance()")
        total = seconds + 60.0 * minutes + 3600.0 * hours + 86_400.0 * days
        with self._runtime.let_time_pass():
            await self.system.clock.sleep(total)
            await self.system.clock.sleep(INSTANT_SECONDS)

    async def pause(self, seconds: float) -> None:
        """Wait for ``seconds`` on the cluster's clock, real or virtual."""
        with self._runtime.let_time_pass():
            await self.system.clock.sleep(seconds)

    async def settle(self, *, quiet: float = QUIET_SECONDS, timeout: float = 600.0) -> None:
        """Wait until only heartbeats were written for ``quiet`` seconds and no controller works. Raises ``Unmet``.

        Faults that delay requests, watches or the disk lengthen ``quiet``.
        """
        from orchestrator.embedding.objects.changes import ChangeTracker

        clock = self.system.clock
        deadline = clock.monotonic() + timeout
        tracker = ChangeTracker(lambda query: self._runtime.store.ask(query))
        with self._runtime.let_time_pass():
            while True:
                busy, changed = list_busy_controllers(self.system), await tracker.take_changed_keys()
                if changed == set() and not busy:
                    return
                if clock.monotonic() >= deadline:
                    obstacle = f"{', '.join(busy)} is still at work" if busy else "no quiet interval was observed"
                    if changed:
                        obstacle = f"{min(changed)} keeps changing"
                    raise Unmet("the cluster", "to settle", timeout, Evidence(None, obstacle=obstacle), self.replay)
                await clock.sleep(quiet + self._runtime.sum_fault_delays())

    # The methods of ``faults``, under their short names

    do = delegate_to_faults(Faults.do)
    kill = delegate_to_faults(Faults.kill)
    power_off = delegate_to_faults(Faults.power_off)
    revive = delegate_to_faults(Faults.revive)
    partition = delegate_to_faults(Faults.partition)
    drop = delegate_to_faults(Faults.drop)
    delay = delegate_to_faults(Faults.delay)
    refuse = delegate_to_faults(Faults.refuse)
    time_out = delegate_to_faults(Faults.time_out)
    fail_write = delegate_to_faults(Faults.fail_write)
    fail_pod = delegate_to_faults(Faults.fail_pod)
    hold_watch = delegate_to_faults(Faults.hold_watch)
    old_list = delegate_to_faults(Faults.old_list)
    outage = delegate_to_faults(Faults.outage)
    cut_watches = delegate_to_faults(Faults.cut_watches)
    slow_disk = delegate_to_faults(Faults.slow_disk)
    fail_pull = delegate_to_faults(Faults.fail_pull)
    clock_skew = delegate_to_faults(Faults.clock_skew)
    run_plan = delegate_to_faults(Faults.run_plan)
    heal = delegate_to_faults(Faults.heal)


def get_runtime(cluster: ClusterVerbs) -> EmbeddedRuntime:
    """The internals of ``cluster``, for Podium's own tools."""
    return cluster._runtime


def describe_real_runtime(runtime: str) -> str:
    return f"only simulated containers follow rules, found the runtime {runtime}; let the container's program do that"
