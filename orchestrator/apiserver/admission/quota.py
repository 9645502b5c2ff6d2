"""ResourceQuota: a write and its charge to the quotas of its namespace are committed in one transaction.

The transaction requires that the quotas still have the values against which the write was checked. Therefore two
requests cannot both use the last of a quota, a write that fails is never charged, and the usage at any revision of a
quota belongs to objects that are stored at that revision. The quota controller relies on this when it lowers the usage.
"""

import asyncio
from collections import defaultdict, deque
from collections.abc import Sequence
from weakref import WeakValueDictionary

from orchestrator.api.device_quota import (
    compute_extended_usage,
    get_requesting_pod,
    index_extended_resources,
    limits_extended_resources,
)
from orchestrator.api.quota_scopes import is_in_quota_scope
from orchestrator.api.quota_usage import Usage, compute_quota_usage, find_unspecified_resources
from orchestrator.api.reason import Reason
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.cause import encode_cause
from orchestrator.apiserver.keys import object_key, resource_prefix
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.storage import CompareFailed, SideChanges, StoreClient, to_encoded_object
from orchestrator.apiserver.writes.commit import WriteCommitter
from orchestrator.apiserver.writes.write import Write
from orchestrator.store.protocol import Change, Compare, CompareRelation, CompareTarget, Value

MAX_PIPELINED_WRITES = 64
"""The most transactions of one namespace that are sent together, so that the store can sync them to disk at once."""
MAX_FAILED_ROUNDS = 32
"""Writes are refused as conflicts if other servers change their quotas first this many times in a row."""

CLAIMS, DEVICE_CLASSES = ("resource.k8s.io", "resourceclaims"), ("resource.k8s.io", "deviceclasses")

_CAUSE = encode_cause(None, "quota")


class QuotaAdmission:
    """Commits the writes of a server and charges them to quotas."""

    def __init__(
        self, mirror: ObjectMirror, storage: StoreClient, committer: WriteCommitter, *, enforces_spec: bool
    ) -> None:
        self._limits_part = "spec" if enforces_spec else "status"
        self._mirror = mirror
        self._storage = storage
        self._committer = committer
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        """A lock for each namespace, so that the batches of this server do not invalidate each other's charges."""

    @property
    def has_quotas(self) -> bool:
        return self._mirror.has_objects("", "resourcequotas")

    async def charge_and_commit(self, writes: Sequence[Write]) -> list[Write]:
        """Commit the writes that fit the quotas, and refuse the others. Returns the writes that have to start again."""
        namespaces = {write.call.namespace for write in writes} - {""}
        quotas = {namespace: list(self._mirror.items("", "resourcequotas", namespace)) for namespace in namespaces}
        unlimited: list[Write] = []
        limited: dict[str, deque[Write]] = defaultdict(deque)
        retries: list[Write] = []
        for write in writes:
            if write.old is None and (write.resource.group, write.resource.plural) == CLAIMS:
                try:
                    write.extended_usage = await self._measure_claim(write, quotas.get(write.call.namespace, ()))
                except errors.StatusError as error:
                    write.reject(error)
                    continue
            if not _is_limited(write, quotas.get(write.call.namespace, ()), self._limits_part):
                unlimited.append(write)
            elif write.predecessor is not None:
                retries.append(write)  # The write cannot share its transaction with the write that it builds on.
            else:
                limited[write.call.namespace].append(write)
        if not limited:
            return retries + await self._committer.commit(unlimited)
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(self._committer.commit(unlimited))]
            tasks += [group.create_task(self._commit_namespace(*entry)) for entry in limited.items()]
        return retries + [write for task in tasks for write in task.result()]

    async def _measure_claim(self, write: Write, quotas: Sequence[Object]) -> Usage:
        """The extended resources of a new ResourceClaim, which depend on other objects."""
        claim, namespace = write.new, write.call.namespace
        limits = (name for quota in quotas for name in _get_hard_limits(quota, self._limits_part))
        if claim is None or not limits_extended_resources(limits):
            return {}
        resources = index_extended_resources(await self._read_objects(resource_prefix(*DEVICE_CLASSES)))
        if (owner := get_requesting_pod(claim)) is None:
            return compute_extended_usage(claim, resources, None, ())
        [pod] = (await self._storage.get([object_key("", "pods", namespace, owner["name"])])).values
        earlier_claims = await self._read_objects(f"{resource_prefix(*CLAIMS)}{namespace}/")
        return compute_extended_usage(
            claim, resources, to_encoded_object(pod).decode() if pod else None, earlier_claims
        )

    async def _read_objects(self, prefix: str) -> list[Object]:
        return [to_encoded_object(value).decode() for value in (await self._storage.range(prefix)).values]

    async def _commit_namespace(self, namespace: str, pending: deque[Write]) -> list[Write]:
        retries: list[Write] = []
        failure = errors.conflict("", "resourcequotas", "", "the quota changes too often to be charged")
        round_size, failed_rounds = MAX_PIPELINED_WRITES, 0
        async with self._locks.setdefault(namespace, asyncio.Lock()):
            while pending and failed_rounds < MAX_FAILED_ROUNDS:
                try:
                    ledgers = await self._read_quotas(namespace)
                except errors.StatusError as error:
                    failure = error
                    break
                count_before = len(pending)
                retries += await self._commit_round(_plan_round(ledgers, pending, round_size), pending)
                progress = count_before - len(pending)
                round_size = min(2 * progress, MAX_PIPELINED_WRITES) or 1
                failed_rounds = 0 if progress else failed_rounds + 1
        for write in pending:
            write.reject(failure)
        return retries

    async def _read_quotas(self, namespace: str) -> list[_QuotaLedger]:
        quotas = self._mirror.items("", "resourcequotas", namespace)
        keys = [object_key("", "resourcequotas", namespace, quota["metadata"]["name"]) for quota in quotas]
        reply = self._storage.get_nowait(keys) or await self._storage.get(keys)
        return [_QuotaLedger(value, self._limits_part) for value in reply.values if value is not None]

    async def _commit_round(self, planned: Sequence[tuple[Write, SideChanges]], pending: deque[Write]) -> list[Write]:
        """Send the transactions together. Each expects the quotas as the previous transaction leaves them.

        A write whose quotas have other values returns to ``pending``. Returns the writes that have to start again.
        """
        async with asyncio.TaskGroup() as group:
            tasks = [(write, group.create_task(self._commit_write(write, charge))) for write, charge in planned]
        pending.extendleft(write for write, task in reversed(tasks) if task.result() is None)
        return [write for _, task in tasks for write in task.result() or ()]

    async def _commit_write(self, write: Write, charge: SideChanges) -> list[Write] | None:
        if not charge.changes:
            return await self._committer.commit([write])
        try:
            return await self._committer.commit_with_side_changes(write, charge)
        except CompareFailed:
            return None


class _QuotaLedger:
    """A stored quota with the charges that are planned for it."""

    def __init__(self, value: Value, limits_part: str) -> None:
        self.quota = to_encoded_object(value).decode()
        self.hard = _get_hard_limits(self.quota, limits_part)
        self.used = _parse_used_amounts(self.quota, self.hard)
        self._key = value.key
        self._metadata, self._status, self._rest = value.parts

    def charge_usage(self, added: Usage) -> tuple[Compare, Change]:
        """Add to the usage. Returns the condition that the quota has its previous value, and the change."""
        previous = self._metadata + self._status + self._rest
        self.used = {name: amount + added[name] if name in added else amount for name, amount in self.used.items()}
        used = {name: str(amount) for name, amount in self.used.items()}
        self._status = encode_part({"hard": self.hard, "used": used})
        compare = Compare(self._key, CompareTarget.VALUE, CompareRelation.EQUAL, previous)
        return compare, Change(self._key, (None, self._status, None), cause=_CAUSE)


def _plan_round(ledgers: Sequence[_QuotaLedger], pending: deque[Write], size: int) -> list[tuple[Write, SideChanges]]:
    """Take up to ``size`` writes from ``pending``, each with its charge, and refuse the writes that exceed a quota.

    A write is refused only for committed usage: the round ends before a write that planned charges leave no room for.
    """
    planned: list[tuple[Write, SideChanges]] = []
    while pending and len(planned) < size:
        write = pending[0]
        deltas = [(ledger, added) for ledger in ledgers if (added := _compute_usage_delta(write, ledger.quota))]
        error = _find_violation(write, deltas)
        if error is not None and planned:
            break
        pending.popleft()
        if error is not None:
            write.reject(error)
            continue
        charges = [
            ledger.charge_usage(added)
            for ledger, added in deltas
            if not write.call.options.dry_run and any(added.get(name) for name in ledger.used)
        ]
        planned.append((write, SideChanges([compare for compare, _ in charges], [change for _, change in charges])))
    return planned


def _find_violation(write: Write, deltas: Sequence[tuple[_QuotaLedger, Usage]]) -> errors.StatusError | None:
    if write.call.subresource == "status":  # A status reports storage that is allocated already.
        return None
    violations = (_check_quota_exceeded(write, ledger, added) for ledger, added in deltas)
    return next((error for error in violations if error is not None), None)


def _is_limited(write: Write, quotas: Sequence[Object], limits_part: str) -> bool:
    """Whether one of the quotas may be charged for the write, or may refuse it."""
    call, change = write.call, write.change
    affects_usage = call.subresource in ("", "resize") or call.resource.plural == "persistentvolumeclaims"
    if not (quotas and affects_usage and write.new and change and change.parts is not None):
        return False
    return any(
        write.resource.kind == "Pod" or not added.keys().isdisjoint(_get_hard_limits(quota, limits_part))
        for quota in quotas
        if (added := _compute_usage_delta(write, quota))
    )


def _compute_usage_delta(write: Write, quota: Object) -> Usage:
    """What a write adds to the usage of a quota. A change may bring an object into the quota's scopes."""
    assert write.new is not None
    if not _matches_scopes(quota, write.new):
        return {}
    resource = f"{write.resource.plural}.{write.resource.group}".removesuffix(".")
    added = compute_quota_usage(resource, write.new)
    if write.old is None:
        added |= write.extended_usage or {}
    elif _matches_scopes(quota, write.old):
        added = _subtract_usage(added, compute_quota_usage(resource, write.old))
    return added


def _matches_scopes(quota: Object, obj: Object) -> bool:
    return is_in_quota_scope(
        quota.get("spec") or {}, obj.get("kind") or "", obj.get("spec") or {}, obj.get("status") or {}
    )


def _get_hard_limits(quota: Object, part: str) -> Object:
    hard: Object = (quota.get(part) or {}).get("hard") or {}
    return hard


def _parse_used_amounts(quota: Object, hard: Object) -> Usage:
    recorded = (quota.get("status") or {}).get("used") or {}
    return {name: Quantity.parse(recorded.get(name, "0")) for name in hard}


def _subtract_usage(added: Usage, credit: Usage) -> Usage:
    zero = Quantity.from_units(0)
    difference = {name: value - credit.get(name, zero) for name, value in added.items()}
    return {name: value for name, value in difference.items() if value > zero}


def _check_quota_exceeded(write: Write, ledger: _QuotaLedger, added: Usage) -> errors.StatusError | None:
    assert write.new is not None
    quota, hard, used = ledger.quota, ledger.hard, ledger.used
    if write.resource.kind == "Pod" and (unspecified := find_unspecified_resources(hard, write.new["spec"])):
        text = "; ".join(f"{name} for: {','.join(sorted(containers))}" for name, containers in unspecified.items())
        remedy = "Set these resources in the template, or a default for them in a LimitRange."
        decision = _explain_quota(quota, remedy)
        return write.forbidden(f"failed quota: {quota['metadata']['name']}: must specify {text}", decision)
    status = quota.get("status") or {}
    uncounted = (added.keys() & hard.keys() & (status.get("hard") or {}).keys()) - (status.get("used") or {}).keys()
    if uncounted:
        names = ",".join(sorted(uncounted))
        return write.forbidden(f"status unknown for quota: {quota['metadata']['name']}, resources: {names}")
    exceeded = sorted(
        item
        for item, value in added.items()
        if item in used and value and used[item] + value > Quantity.parse(hard[item])
    )
    if not exceeded:
        return None
    requested = ",".join(f"{item}={added[item]}" for item in exceeded)
    used_text = ",".join(f"{item}={used[item]}" for item in exceeded)
    limit = ",".join(f"{item}={Quantity.parse(hard[item])}" for item in exceeded)
    reason = f"exceeded quota: {quota['metadata']['name']}, requested: {requested}, used: {used_text}, limited: {limit}"
    return write.forbidden(reason, _explain_quota(quota, "Raise the quota, ask for less, or delete unused objects."))


def _explain_quota(quota: Object, remedy: str) -> Reason:
    return Reason("a quota limits these resources", "spec.hard", f"resourcequota/{quota['metadata']['name']}", remedy)
