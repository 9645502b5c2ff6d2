"""``pods/eviction``: a delete that the pod's disruption budget has to allow.

An eviction stores nothing itself. It takes a disruption from the budget's status, and then deletes the pod: two writes
like any other.
"""

from __future__ import annotations

from functools import partial

import msgspec

from orchestrator.api.custom.catalog import Catalog
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Encoded, Object, decode_part, encode_part
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.apiserver.call import Call, answer
from orchestrator.apiserver.keys import list_prefix
from orchestrator.apiserver.objects import typed_body
from orchestrator.apiserver.special.binding import CREATED
from orchestrator.apiserver.storage import Storage, encoded_of
from orchestrator.apiserver.writes.delete import check_preconditions, delete
from orchestrator.apiserver.writes.delete_options import with_body
from orchestrator.apiserver.writes.write import Action, Admit, Operation, Submit, Write
from orchestrator.client.protocol import Options, Request, Response, Target, Verb
from orchestrator.store.protocol import Value

MAX_DISRUPTED = 2000
"""The maximum size of a budget's ``disruptedPods``. Beyond it, evictions are refused until the controller catches
up."""

TARGET: Object = {
    "type": "DisruptionTarget",
    "status": "True",
    "reason": "EvictionByEvictionAPI",
    "message": "Eviction API: evicting",
}
"""The condition of an evicted pod."""


def eviction(call: Call, old: Object | None, kinds: Catalog) -> Object:
    """The Eviction that the body describes."""
    body = typed_body(kinds, call, ("policy", "v1", "Eviction"))
    named = (body.get("metadata") or {}).get("name") or call.name
    if named != call.name:
        raise errors.bad_request("name in URL does not match name in Eviction object")
    return body


EVICTION = Action(Operation.CREATE, eviction, prepares=False, encodes=False)


async def evict(storage: Storage, kinds: Catalog, admit: Admit, submit: Submit, call: Call) -> Response:
    """201 when the pod is deleted, 429 with the cause DisruptionBudget when a budget refuses."""
    body = await admit(call, EVICTION)
    options = with_body(call.options, body.get("deleteOptions") or {})
    value = (await storage.get([call.key])).values[0]
    if value is None:
        raise call.not_found()
    pod = encoded_of(value).decode()
    check_preconditions(call, options, pod)
    if not _needs_no_budget(pod):
        budget = await _budget_of(storage, call, pod)
        if budget is not None:
            response = await submit(_budget_call(kinds, call, budget, options), _disruption(pod))
            if response.code >= 400 and response.code != 404:  # 404: the budget is gone by now
                return response
    request = msgspec.structs.replace(
        call.request, verb=Verb.DELETE, target=_without_subresource(call.request.target), options=options, body=b""
    )
    response = await submit(call.about(call.resource, request), EVICTED)
    return response if response.code >= 400 else answer(CREATED, 201)


def _without_subresource(target: Target) -> Target:
    return msgspec.structs.replace(target, subresource="")


def _delete_evicted(write: Write, kinds: Catalog) -> None:
    """Delete an evicted pod. If the pod has a grace period, it gets the condition ``DisruptionTarget``."""
    delete(write, kinds)
    change, encoded = write.change, write.result
    if change is None or change.parts is None or encoded is None:
        return
    status = decode_part(encoded.status)
    others = [one for one in status.get("conditions") or () if one.get("type") != TARGET["type"]]
    times = {"lastProbeTime": None, "lastTransitionTime": rfc3339(write.call.now)}
    part = encode_part(status | {"conditions": [*others, TARGET | times]})
    write.result = Encoded(encoded.metadata, part, encoded.rest, encoded.revision)
    write.change = msgspec.structs.replace(change, parts=(change.parts[0], part, change.parts[2]))


EVICTED = Action(Operation.DELETE, fold=_delete_evicted, prepares=False, encodes=False, glances=True)


def _needs_no_budget(pod: Object) -> bool:
    phase = (pod.get("status") or {}).get("phase")
    return phase in ("Succeeded", "Failed", "Pending") or bool(pod["metadata"].get("deletionTimestamp"))


async def _budget_of(storage: Storage, call: Call, pod: Object) -> Value | None:
    reply = await storage.range(list_prefix("policy", "poddisruptionbudgets", call.namespace))
    labels = pod["metadata"].get("labels") or {}
    found = [value for value in reply.values if _selects(value, labels)]
    if len(found) > 1:
        raise errors.status(
            500,
            "InternalError",
            "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.",
        )
    return found[0] if found else None


def _selects(value: Value, labels: dict[str, str]) -> bool:
    selector = encoded_of(value).decode_rest()["spec"].get("selector")
    return selector is not None and from_label_selector(selector).matches(labels)


def _budget_call(kinds: Catalog, call: Call, budget: Value, options: Options) -> Call:
    """An update of the budget's status in the name of the caller."""
    resource = kinds.resource("policy", "v1", "poddisruptionbudgets")
    assert resource is not None
    name = budget.key.rpartition("/")[2]
    target = Target("policy", "v1", resource.plural, call.namespace, name, "status")
    changed = Options(dry_run=options.dry_run or call.options.dry_run, field_manager="kube-apiserver")
    return call.about(resource, Request(Verb.UPDATE, target, options=changed, cause=call.request.cause))


def _disruption(pod: Object) -> Action:
    return Action(Operation.UPDATE, partial(_take_one, pod))


def _take_one(pod: Object, call: Call, budget: Object | None, kinds: Catalog) -> Object:
    """The budget with one disruption less. Raises TooManyRequests when it allows none."""
    if budget is None:
        raise call.not_found()
    status = budget.get("status") or {}
    changed = {**budget, "metadata": dict(budget["metadata"]), "status": dict(status)}
    if not _ready(pod) and _lets_unready_go(budget):
        return changed
    _check(budget, status)
    name, pod_name = budget["metadata"]["name"], pod["metadata"]["name"]
    allowed = status.get("disruptionsAllowed", 0)
    if allowed <= 0:
        needed, healthy = status.get("desiredHealthy", 0), status.get("currentHealthy", 0)
        raise _refused(f"The disruption budget {name} needs {needed} healthy pods and has {healthy} currently")
    disrupted = (status.get("disruptedPods") or {}) | {pod_name: rfc3339(call.now)}
    changed["status"] |= {
        "disruptionsAllowed": allowed - 1,
        "disruptedPods": disrupted,
        "conditions": _conditions(status, budget, allowed - 1, rfc3339(call.now)),
    }
    return changed


def _conditions(status: Object, budget: Object, allowed: int, now: str) -> list[Object]:
    """The budget's conditions, with ``DisruptionAllowed`` updated for ``allowed`` remaining disruptions."""
    kind = "DisruptionAllowed"
    held: Object = next((one for one in status.get("conditions") or () if one.get("type") == kind), {})
    state = "True" if allowed > 0 else "False"
    since = held.get("lastTransitionTime") if held.get("status") == state else now
    made: Object = {
        "type": kind,
        "status": state,
        "observedGeneration": budget["metadata"].get("generation", 0),
        "lastTransitionTime": since,
        "reason": "SufficientPods" if allowed > 0 else "InsufficientPods",
        "message": "",
    }
    return [*(one for one in status.get("conditions") or () if one.get("type") != kind), made]


def _check(budget: Object, status: Object) -> None:
    name = budget["metadata"]["name"]
    if status.get("observedGeneration", 0) < budget["metadata"].get("generation", 0):
        raise _refused(f"The disruption budget {name} is still being processed by the server.", seconds=10)
    if len(status.get("disruptedPods") or {}) > MAX_DISRUPTED:
        raise _refused("DisruptedPods map too big - too many evictions not confirmed by PDB controller")


def _refused(text: str, seconds: int = 0) -> errors.StatusError:
    message = "Cannot evict pod as it would violate the pod's disruption budget."
    details: Object = {"causes": [{"reason": "DisruptionBudget", "message": text}], "retryAfterSeconds": seconds}
    return errors.status(429, "TooManyRequests", message, details)


def _ready(pod: Object) -> bool:
    conditions = (pod.get("status") or {}).get("conditions") or ()
    return any(one.get("type") == "Ready" and one.get("status") == "True" for one in conditions)


def _lets_unready_go(budget: Object) -> bool:
    if (budget.get("spec") or {}).get("unhealthyPodEvictionPolicy") == "AlwaysAllow":
        return True
    status = budget.get("status") or {}
    healthy, desired = status.get("currentHealthy", 0), status.get("desiredHealthy", 0)
    return bool(healthy >= desired > 0)
