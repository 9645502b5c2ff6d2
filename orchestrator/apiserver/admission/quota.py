"""ResourceQuota: the writes of a turn are charged to the quotas of their namespaces before they are committed.

All writes of one namespace are charged with one conditional update of each quota's status, so that two requests cannot
both use the last of a quota. The quota controller recounts, and so gives back what a failed write was charged.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence

from orchestrator.api.quota_scopes import is_in_quota_scope
from orchestrator.api.quota_usage import Usage, compute_quota_usage, find_unspecified_resources
from orchestrator.api.reason import Reason
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write
from orchestrator.store.protocol import Change

MAX_CHARGES = 8
"""The most attempts to update a quota's status before the write is refused as a conflict."""

Charge = tuple[Write, str, Usage]
"""A write, the uid of a quota, and what the write adds to the usage of that quota."""
Commit = Callable[[Sequence[Change]], Awaitable[bool]]
"""Commits changes and returns whether all succeeded. If not, the mirror has the current objects (``writes.commit``)."""


class QuotaAdmission:
    def __init__(self, mirror: ObjectMirror, commit: Commit) -> None:
        self._mirror = mirror
        self._commit = commit

    @property
    def has_quotas(self) -> bool:
        return self._mirror.has_objects("", "resourcequotas")

    async def charge(self, writes: Sequence[Write]) -> list[Write]:
        """The writes that fit the quotas. The others are refused with Forbidden."""
        if not self.has_quotas:
            return list(writes)
        by_namespace: dict[str, list[Write]] = defaultdict(list)
        for write in writes:
            if _is_charged(write):
                by_namespace[write.call.namespace].append(write)
        refused: set[int] = set()
        for namespace, charged in by_namespace.items():
            if any(True for _ in self._mirror.items("", "resourcequotas", namespace)):
                refused.update(map(id, await self._charge_namespace(namespace, charged)))
        return [write for write in writes if id(write) not in refused]

    async def _charge_namespace(self, namespace: str, writes: list[Write]) -> list[Write]:
        """Charge the writes of one namespace. Returns those that were refused."""
        refused: list[Write] = []
        for _ in range(MAX_CHARGES):
            changes, exceeding, charges = _plan_charges(self._mirror, namespace, writes)
            for write, error in exceeding:
                write.reject(error)
                refused.append(write)
                writes.remove(write)
            if not changes or await self._commit(changes):
                _remember_charges(charges)
                return refused
        for write in writes:
            write.reject(errors.conflict("", "resourcequotas", "", "the quota changes too often to be charged"))
        return [*refused, *writes]


def _is_charged(write: Write) -> bool:
    """Whether the write creates or changes an object itself, the resources of a pod, or the status of a claim."""
    call, change = write.call, write.change
    affects_usage = call.subresource in ("", "resize") or call.resource.plural == "persistentvolumeclaims"
    return bool(call.namespace and affects_usage and write.new and change and change.parts is not None)


def _plan_charges(
    mirror: ObjectMirror, namespace: str, writes: list[Write]
) -> tuple[list[Change], list[tuple[Write, errors.StatusError]], list[Charge]]:
    """The new statuses of the quotas, the writes that exceed a quota, and the charges of the other writes."""
    quotas = list(mirror.items("", "resourcequotas", namespace))
    used = [_parse_used_amounts(quota) for quota in quotas]
    touched: set[int] = set()
    charges: list[Charge] = []
    refused: list[tuple[Write, errors.StatusError]] = []
    for write in writes:
        assert write.new is not None
        charged = [(position, _compute_usage_delta(write, quota)) for position, quota in enumerate(quotas)]
        error = None
        for position, added in charged:
            if added and write.call.subresource != "status":  # A status reports storage that is allocated already.
                error = error or _check_quota_exceeded(write, quotas[position], used[position], added)
        if error is not None:
            refused.append((write, error))
            continue
        for position, added in charged:
            if not write.call.options.dry_run and _add_usage(used[position], added):
                touched.add(position)
                charges.append((write, quotas[position]["metadata"]["uid"], added))
    return [_build_status_change(quotas[position], used[position]) for position in sorted(touched)], refused, charges


def _remember_charges(charges: list[Charge]) -> None:
    """Record the charges in their writes, so that a write that starts again after a conflict is not charged twice."""
    for write, quota_uid, added in charges:
        earlier = write.quota_charges = write.quota_charges or {}
        total = earlier.setdefault(quota_uid, {})
        for name, amount in added.items():
            total[name] = total[name] + amount if name in total else amount


def _compute_usage_delta(write: Write, quota: Object) -> Usage:
    """What a write adds to the usage of a quota. A change may bring an object into the quota's scopes."""
    assert write.new is not None
    if not _matches_scopes(quota, write.new):
        return {}
    resource = f"{write.resource.plural}.{write.resource.group}".removesuffix(".")
    added = compute_quota_usage(resource, write.new)
    if write.old is not None and _matches_scopes(quota, write.old):
        added = _subtract_usage(added, compute_quota_usage(resource, write.old))
    return (
        _subtract_usage(added, write.quota_charges.get(quota["metadata"]["uid"], {})) if write.quota_charges else added
    )


def _matches_scopes(quota: Object, obj: Object) -> bool:
    return is_in_quota_scope(
        quota.get("spec") or {}, obj.get("kind") or "", obj.get("spec") or {}, obj.get("status") or {}
    )


def _build_status_change(quota: Object, used: Usage) -> Change:
    """The store change that sets a quota's ``status.used``, conditional on the quota's resourceVersion."""
    metadata = quota["metadata"]
    status = (quota.get("status") or {}) | {"hard": _get_hard_limits(quota)}
    status["used"] = {name: str(value) for name, value in used.items()}
    key = object_key("", "resourcequotas", metadata["namespace"], metadata["name"])
    return Change(key, (None, encode_part(status), None), int(metadata["resourceVersion"]))


def _get_hard_limits(quota: Object) -> Object:
    hard: Object = (quota.get("spec") or {}).get("hard") or {}
    return hard


def _parse_used_amounts(quota: Object) -> Usage:
    recorded = (quota.get("status") or {}).get("used") or {}
    return {name: Quantity.parse(recorded.get(name, "0")) for name in _get_hard_limits(quota)}


def _subtract_usage(added: Usage, credit: Usage) -> Usage:
    zero = Quantity.from_units(0)
    difference = {name: value - credit.get(name, zero) for name, value in added.items()}
    return {name: value for name, value in difference.items() if value > zero}


def _add_usage(used: Usage, added: Usage) -> bool:
    touched = False
    for name, value in added.items():
        if name in used and value:
            used[name] = used[name] + value
            touched = True
    return touched


def _check_quota_exceeded(write: Write, quota: Object, used: Usage, added: Usage) -> errors.StatusError | None:
    assert write.new is not None
    hard = _get_hard_limits(quota)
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
