"""Records what happens in the cluster of a run: the changes of the store, and the requests of the operator."""

import re
import time
from collections import Counter, defaultdict
from urllib.parse import unquote

from msgspec.structs import replace

from actors import Actor
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.keys import split_key
from orchestrator.client.protocol import Request, Target, Verb
from orchestrator.embedding.forks.dump import OBJECT_PARTS, decode_value
from orchestrator.embedding.injection.active_faults import READ_VERBS
from orchestrator.embedding.injection.client_faults import ClientWrite
from orchestrator.store.protocol import Changes, Event, WatchFrame
from orchestrator.testing.explore.oracles.masking import Masker, format_title, is_ignored
from orchestrator.testing.explore.plans import ReadFault
from orchestrator.testing.explore.records import Lifecycle, ObjectState, Read, Refusal, RunResult, StepRecord, Write
from orchestrator.testing.explore.scenario import Scenario

UNRECORDED = ("events.", "events.events.k8s.io", "leases.coordination.k8s.io")
DERIVED = (
    *("endpoints.", "endpointslices.discovery.k8s.io", "ipaddresses.networking.k8s.io", "persistentvolumes."),
    *("replicasets.apps", "controllerrevisions.apps"),
)
"""Resources that follow from others, or keep their history. Only objects that the operator writes are compared."""
LOCK_ANNOTATION = "control-plane.alpha.kubernetes.io/leader"
RBAC_REFUSAL = re.compile(r"forbidden: User .* cannot |attempting to grant RBAC permissions")
MAX_EQUAL_READS = 2
"""So many equal reads in a step get a plan. Further reads mostly come from the same line of the operator."""
MAX_REFUSALS = 100
RECENT_SECONDS = 0.5


class Journal:
    """Fills ``result``. ``activity`` grows with each change of an object and each new watch of the operator."""

    def __init__(self, result: RunResult, scenario: Scenario) -> None:
        self.masker = Masker()
        self.activity = 0
        self.revision = 0
        self.objects: dict[str, Object] = {}
        """The objects that have changed since the start, by their keys."""
        self.deletion_revisions: dict[tuple[int, str], int] = {}
        """By step and resource: the first revision at which an object waits for its deletion."""
        self.write_times: dict[str, list[float]] = defaultdict(list)
        """When the operator has written each object in this step."""
        self.last_writes: dict[str, Write] = {}
        self.locks: set[Target] = set()
        self.watches: set[str] = set()
        """The resources that the current process of the operator has begun to watch."""
        self.requests = 0
        self.last_request_time = 0.0
        """Leader election and Events do not count."""
        self.open_requests = 0
        self.missing_permissions: dict[str, float] = {}
        """The permissions that the operator lacks, each with the time of its first refusal."""
        self.read_fault: ReadFault | None = None
        self.fault_step: int | None = None
        """The step in which the plan's fault has occurred."""
        self.start_revisions: list[int] = []
        self._result = result
        self._read_counts: Counter[Read] = Counter()
        self._expiring_uids: set[str] = set()
        self._ignore = scenario.ignore
        self._has_own_rules = scenario.stand_in is not None
        self._originals: dict[str, Object] = {}
        """The first state of the changed objects that are older than the operator."""
        self._masked: dict[str, ObjectState | None] = {}
        self._kinds: dict[str, str] = {}
        """The kind of each resource, for responses without an object."""
        self._deleted_uids: set[str] = set()
        self._record = StepRecord()

    @property
    def step(self) -> int:
        """The number of the current step. The setup counts as step 0."""
        return max(len(self._result.steps) - 1, 0)

    def begin_step(self) -> None:
        if not self._result.steps:  # The setup is not compared.
            self._originals = dict(self.objects)
        self._record = StepRecord()
        self._result.steps.append(self._record)
        self.start_revisions.append(self.revision)
        self.write_times.clear()

    def record_fault(self) -> None:
        self.fault_step = self.step

    def record_event(self, event: Event) -> None:
        key, self.revision = event.value.key, event.value.mod_revision
        if len(event.value.parts) != OBJECT_PARTS:
            return
        group, plural, _, _ = split_key(key)
        if (resource := f"{plural}.{group}") in UNRECORDED or _is_lock(obj := decode_value(event.value)):
            return
        self.activity += 1
        self._masked.pop(key, None)
        self._record.changed.add(resource)
        if key not in self.objects:
            self.masker.learn(obj)
            self._kinds[resource] = obj["kind"]
            if not event.created and event.previous is not None:
                self._originals.setdefault(key, decode_value(event.previous))
        self.objects[key] = obj
        self._record_expiry(obj)
        if (event.created or event.deleted) and self._is_compared(key, obj):
            change = Lifecycle.DELETED if event.deleted else Lifecycle.CREATED
            self._record.lifecycle.append((self.masker.format_title(obj), change))
        if event.deleted:
            del self.objects[key]
        elif "deletionTimestamp" in obj["metadata"]:
            self._record.terminating.add(resource)
            self.deletion_revisions.setdefault((self.step, resource), self.revision)

    def record_write(self, write: ClientWrite, effect: str) -> None:
        target, obj = write.target, write.result
        if target.resource == "leases" or (obj is not None and _is_lock(obj)):
            self.locks.add(target)
        if f"{target.resource}.{target.group}" in UNRECORDED or target in self.locks:
            return
        is_generated = write.verb == "create" and obj is not None and obj["metadata"].get("name") != target.name
        suffix = "*" if is_generated else ""
        kind = obj["kind"] if obj else self._kinds.get(f"{target.resource}.{target.group}", target.resource)
        title = self.masker.mask_text(format_title(kind, target.name + suffix, target.namespace))
        path, fields = self._build_pattern(unquote(target.path) + suffix), tuple(map(self._build_pattern, write.fields))
        shown = title if target.subresource in ("", "status") else f"{title} {target.subresource}"
        self._result.writes.append(Write(self.step, write.verb, path, shown, fields, effect))
        self.last_writes[title] = self._result.writes[-1]
        self.write_times[title].append(time.monotonic())
        uid = obj["metadata"].get("uid", "") if obj else ""
        if write.verb == "delete" and effect != "reject" and not (uid and uid in self._deleted_uids):
            self._deleted_uids.add(uid)
            if not is_ignored(self._ignore, title, ""):
                self._record.lifecycle.append((title, Lifecycle.DELETED_BY_OPERATOR))

    def record_request(self, request: Request, resource_version: str | None) -> None:
        resource = f"{request.target.resource}.{request.target.group}"
        self.requests += 1
        if resource not in UNRECORDED and request.target not in self.locks:
            self.last_request_time = time.monotonic()
        if request.verb is Verb.LIST and resource_version == "0":
            self._result.cached_lists.add(resource)
        if request.verb is Verb.WATCH and resource not in self.watches:
            self.activity += 1
            self.watches.add(resource)
            self._result.watches.add(resource)

    def record_read(self, request: Request, *, is_found: bool) -> bool:
        """Returns whether the read must fail."""
        target, options = request.target, request.options
        if f"{target.resource}.{target.group}" in UNRECORDED or target in self.locks:
            return False
        title = format_title(target.resource, target.name or "*", target.namespace)
        if selectors := ",".join(filter(None, (options.label_selector, options.field_selector))):
            title += f" with {selectors}"
        read = Read(self.step, request.verb.value, self.masker.mask_text(title), is_found)
        self._read_counts[read] += 1
        if self._read_counts[read] <= MAX_EQUAL_READS:
            self._result.reads.append(read)
        must_fail = self.read_fault == ReadFault(read, self._read_counts[read])
        if must_fail:
            self.record_fault()
        return must_fail

    def record_refusal(self, request: Request, message: str) -> None:
        target = request.target
        if f"{target.resource}.{target.group}" not in UNRECORDED and len(self._result.refusals) < MAX_REFUSALS:
            self._result.refusals.add(Refusal(request.verb.value, target.resource, self.masker.mask_text(message)))

    def record_pause(self, seconds: float) -> None:
        self._record.longest_pause = max(self._record.longest_pause, seconds)

    def record_forbidden(self, request: Request, message: str) -> None:
        target = request.target
        resource = ".".join(filter(None, (target.resource, target.group))) + f"/{target.subresource}".rstrip("/")
        permission = f"{'escalate' if 'attempting to grant' in message else request.verb} {resource}"
        if not resource or not RBAC_REFUSAL.search(message) or is_ignored(self._ignore, "rbac", permission):
            return
        if self._has_own_rules and (request.verb in READ_VERBS or target.resource == "events"):
            self._result.dispensable_permissions.add(permission)
        else:
            self.missing_permissions.setdefault(permission, time.monotonic())

    def update_snapshot(self) -> bool:
        """Put the present objects into the record of the step. Returns whether a compared field has changed."""
        snapshot = []
        for key in sorted(self.objects.keys() | self._originals.keys()):
            obj, original = self.objects.get(key), self._originals.get(key)
            if obj is not original and self._is_compared(key, obj or self._originals[key]):
                if key not in self._masked:
                    self._masked[key] = self._mask_change(key)
                if state := self._masked[key]:
                    snapshot.append(state)
        previous, self._record.objects = self._record.objects, snapshot
        return [state.fields for state in snapshot] != [state.fields for state in previous]

    def has_recent_request(self) -> bool:
        return time.monotonic() < self.last_request_time + RECENT_SECONDS

    def has_expiring_pod(self) -> bool:
        """Whether a pod of a Job with a TTL is about to start."""
        return bool(self._expiring_uids) and any(
            obj["metadata"].get("uid") in self._expiring_uids and obj.get("status", {}).get("phase") == "Pending"
            for obj in self.objects.values()
        )

    def _record_expiry(self, obj: Object) -> None:
        has_ttl = obj["apiVersion"] == "batch/v1" and "ttlSecondsAfterFinished" in obj["spec"]
        if has_ttl or any(
            owner["uid"] in self._expiring_uids for owner in obj["metadata"].get("ownerReferences") or ()
        ):
            self._expiring_uids.add(obj["metadata"]["uid"])
            self._record.expiring.add(self.masker.format_title(obj))

    def _build_pattern(self, text: str) -> str:
        return re.sub("<.*?>", "*", self.masker.mask_text(text))

    def _mask_change(self, key: str) -> ObjectState | None:
        """None if the object is as it was before the operator's start."""
        if key not in self.objects:
            return ObjectState(
                self.masker.format_title(self._originals[key]), {"deleted": "true"}, setup_change="deleted"
            )
        state, original = self.masker.mask_object(self.objects[key], self._ignore), self._originals.get(key)
        if original is None:
            return state
        is_unchanged = state.fields == self.masker.mask_object(original, self._ignore).fields
        return None if is_unchanged else replace(state, setup_change="changed")

    def _is_compared(self, key: str, obj: Object) -> bool:
        (group, plural, _, _), title = split_key(key), self.masker.format_title(obj)
        is_derived = f"{plural}.{group}" in DERIVED and title not in self.last_writes
        return not is_derived and not is_ignored(self._ignore, title, "")


def _is_lock(obj: Object) -> bool:
    return LOCK_ANNOTATION in (obj["metadata"].get("annotations") or {})


class StoreWatcher(Actor):
    """Passes the changes of the store to a journal."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal

    async def receive(self, message: WatchFrame) -> None:
        assert isinstance(message, Changes), "the store of a run does not stop"
        for event in message.events:
            self._journal.record_event(event)
