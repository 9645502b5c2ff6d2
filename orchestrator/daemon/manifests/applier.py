"""The actor that applies manifest files when the daemon starts and whenever a file changes.

An object that the server refuses is tried again with back-off, because it may only lack its namespace, its definition
or a webhook. Objects are never deleted: a folder that is briefly missing must not empty the cluster.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from actors import Actor, Ask, Tell
from actors.delays import align_delay, compute_delay
from orchestrator.api.files.manifests import InvalidManifest, Manifest
from orchestrator.api.files.refusals import explain_refusal
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.conditions import (
    find_condition,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.client import requests
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, SERVICEACCOUNTS, Kind
from orchestrator.client.protocol import Options
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, InvolvedObject
from orchestrator.client.served_kinds import discover_kinds
from orchestrator.daemon.manifests.files import FileVersion
from orchestrator.embedding import kind_names

FIELD_MANAGER = "podium-manifests"
SCAN_SECONDS = 1.0
MAX_RETRY_SECONDS = 60.0
USABLE_SECONDS = 10.0
"""The time that a new namespace or definition gets to become usable, before its objects count as refused."""
POLL_SECONDS = 0.02
SETTLE_SECONDS = 0.3
"""The time that the API server gets to serve a definition that has just been established."""
PREREQUISITE_KINDS = ("Namespace", "CustomResourceDefinition")
APPLY_OPTIONS = Options(field_manager=FIELD_MANAGER, force=True, field_validation="Strict")
EVENT_SUBJECT = InvolvedObject("v1", "Namespace", "", "kube-system", uid="")


class ScanManifests(Tell, wire_name="orchestrator.daemon.manifests.ScanManifests"):
    """Apply the files that have changed, and retry the objects that are due."""


class ApplyManifests(Ask[None], wire_name="orchestrator.daemon.manifests.ApplyManifests"):
    """Apply the files that have changed, at once."""


@dataclass
class FileState:
    version: FileVersion
    pending: list[Manifest] = field(default_factory=list)
    """The objects of this version that have not been applied yet."""
    problems: list[str] = field(default_factory=list)
    attempts: int = 0
    next_attempt: float = 0.0


async def wait_until_usable(client: Client, prerequisites: list[tuple[str, str]]) -> None:
    """Wait until objects can be created in these namespaces and of these definitions, given by kind and name."""
    with suppress(TimeoutError, StatusError, TransportError):  # The creation of the objects reports the cause.
        async with asyncio.timeout(USABLE_SECONDS):
            for kind, name in prerequisites:
                while not await _is_usable(client, kind, name):  # noqa: ASYNC110
                    await asyncio.sleep(POLL_SECONDS)


async def _is_usable(client: Client, kind: str, name: str) -> bool:
    if kind == "Namespace":  # Pods are refused until a controller has created their ServiceAccount.
        return bool((await client.list(SERVICEACCOUNTS, name, fields="metadata.name=default")).items)
    established = find_condition(await client.get(CUSTOMRESOURCEDEFINITIONS, name), "Established")
    return established is not None and established.get("status") == "True"


class ManifestApplier(Actor):
    """Applies the files that ``scan`` lists. Reports each outcome as an Event and in the log.

    ``read`` returns the manifests of a file, or raises ``InvalidManifest``. ``publish`` gets the current problems
    whenever they change.
    """

    def __init__(
        self,
        scan: Callable[[], dict[Path, FileVersion]],
        read: Callable[[Path], Awaitable[list[Manifest]]],
        client: Client,
        recorder: EventRecorder,
        publish: Callable[[list[str]], None],
    ) -> None:
        self._scan = scan
        self._read = read
        self._client = client
        self._recorder = recorder
        self._publish = publish
        self._published: list[str] | None = None
        self._last_scan: dict[Path, FileVersion] = {}
        self._files: dict[Path, FileState] = {}

    async def start(self) -> None:
        self.context.send_after(SCAN_SECONDS, ScanManifests())

    async def receive(self, message: ScanManifests | ApplyManifests) -> None:
        await self._apply_changes(wait_until_stable=isinstance(message, ScanManifests))
        problems = [problem for state in self._files.values() for problem in state.problems]
        if problems != self._published:
            self._published = problems
            self._publish(problems)
        if isinstance(message, ScanManifests):
            self.context.send_after(align_delay(self.context.clock.monotonic(), SCAN_SECONDS), ScanManifests())

    async def _apply_changes(self, *, wait_until_stable: bool) -> None:
        """``wait_until_stable`` skips files that have changed since the last scan, which may be half written."""
        previous_scan, self._last_scan = self._last_scan, self._scan()
        self._files = {path: self._files[path] for path in self._last_scan if path in self._files}
        for path, version in self._last_scan.items():
            is_changed = path not in self._files or self._files[path].version != version
            if is_changed and (not wait_until_stable or previous_scan.get(path) == version):
                await self._read_file(path, version)
        now = self.context.clock.monotonic()
        files = {path: self._files[path] for path in self._last_scan if path in self._files}
        due = {path: state for path, state in files.items() if state.pending and state.next_attempt <= now}
        await self._apply_prerequisites([manifest for state in due.values() for manifest in state.pending])
        for path, state in due.items():
            await self._apply_file(path, state)

    async def _read_file(self, path: Path, version: FileVersion) -> None:
        state = self._files[path] = FileState(version)
        try:
            state.pending = await self._read(path)
        except InvalidManifest as error:
            self._report_problems(state, [str(error)])

    async def _apply_prerequisites(self, manifests: list[Manifest]) -> None:
        prerequisites = [manifest for manifest in manifests if manifest.object["kind"] in PREREQUISITE_KINDS]
        # A problem is reported when the manifest's file has its turn.
        applied = [manifest.object for manifest in prerequisites if not await self._apply_manifest(manifest)]
        await wait_until_usable(self._client, [(obj["kind"], obj["metadata"]["name"]) for obj in applied])
        if applied:
            await self.context.clock.sleep(SETTLE_SECONDS)

    async def _apply_file(self, path: Path, state: FileState) -> None:
        outcomes = [(manifest, await self._apply_manifest(manifest)) for manifest in state.pending]
        state.pending = [manifest for manifest, problem in outcomes if problem]
        self._report_problems(state, [problem for _, problem in outcomes if problem])
        delay = compute_delay(SCAN_SECONDS, MAX_RETRY_SECONDS, state.attempts)
        state.next_attempt = self.context.clock.monotonic() + delay
        state.attempts += 1
        if not state.pending:
            self.context.log.info("a manifest was applied", path=str(path))
            self._recorder.event(EVENT_SUBJECT, NORMAL, "ManifestApplied", f"applied {path}")

    def _report_problems(self, state: FileState, problems: list[str]) -> None:
        for problem in problems:
            if problem not in state.problems:
                self.context.log.warning("a manifest was not applied", reason=problem)
                self._recorder.event(EVENT_SUBJECT, WARNING, "ManifestFailed", problem)
        state.problems = problems

    async def _apply_manifest(self, manifest: Manifest) -> str:
        """Apply one object. Returns the problem, or "" if there is none."""
        obj = manifest.object
        try:
            if not obj["metadata"].get("name"):
                raise errors.bad_request(f"the {obj['kind']} needs a name instead of a generateName")
            kind = kind_names.kind_of_object(obj) or await self._find_custom_kind(obj)
            metadata = {**obj["metadata"], "namespace": obj["metadata"].get("namespace") or "default"}
            if not kind.namespaced:
                del metadata["namespace"]
            request = requests.apply(kind, {**obj, "metadata": metadata}, manager=FIELD_MANAGER)
            await self._client.request(msgspec.structs.replace(request, options=APPLY_OPTIONS))
        except (StatusError, TransportError, OverflowError) as error:
            return explain_refusal(manifest, error)
        return ""

    async def _find_custom_kind(self, obj: Object) -> Kind:
        kind = (await discover_kinds(self._client.transport.request, obj["apiVersion"])).get(obj["kind"])
        if kind is None:
            raise errors.bad_request(f"the server has no kind {obj['kind']!r} in {obj['apiVersion']!r}")
        return kind
