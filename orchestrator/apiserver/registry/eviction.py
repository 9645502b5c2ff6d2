"""``pods/eviction``: a delete that the pod's disruption budget has to allow.

An eviction stores nothing itself. It takes a disruption from the budget's status, and then deletes the pod: two writes
like any other.
"""

from functools import partial

import msgspec

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apimachinery import conditions, errors
from orchestrator.apimachinery.encoded import EncodedObject, Object, decode_part, encode_part
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.apiserver.call import Call, body_response
from orchestrator.apiserver.keys import list_prefix
from orchestrator.apiserver.objects import decode_typed_body
from orchestrator.apiserver.registry.binding import build_created_status
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.writes.delete import check_preconditions, plan_deletion
from orchestrator.apiserver.writes.delete_options import merge_body_options
from orchestrator.apiserver.writes.write import Admit, Operation, Submit, Write, WriteAction
from orchestrator.client.protocol import Options, Request, Response, Target, Verb
from orchestrator.occurrences import log_occurrence
from orchestrator.store.protocol import Change, Value

MAX_DISRUPTED = 2000
"""The maximum size of a budget's ``disruptedPods``. Beyond it, evictions are refused until the controller catches
up."""

MAX_ATTEMPTS = 20
"""How often an eviction starts again because its pod has changed since the check of its budget."""
DISRUPTION_TARGET: Object = {
    "type": "DisruptionTarget",
    "status": "True",
    "reason": "EvictionByEvictionAPI",
    "message": "Eviction API: evicting",
}
"""The condition of an evicted pod."""


def decode_eviction(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """The Eviction that the body describes."""
    body = decode_typed_body(kinds, call, ("policy", "v1", "Eviction"))
    if (body.get("metadata") or {}).get("name") != call.name:
        raise errors.bad_request("name in URL does not match name in Eviction object")
    return body


EVICTION = WriteAction(Operation.CREATE, decode_eviction, prepares=False, encodes=False)


async def evict_pod(storage: StoreClient, kinds: ResourceCatalog, admit: Admit, submit: Submit, call: Call) -> Response:
    """201 when the pod is deleted, 429 with the cause DisruptionBudget when a budget refuses."""
    body = await admit(call, EVICTION)
    options = merge_body_options(call.options, body.get("deleteOptions") or {})
    for _ in range(MAX_ATTEMPTS):
        value = (await storage.get([call.key])).values[0]
        if value is None:
            raise call.not_found()
        pod = to_encoded_object(value).decode()
        check_preconditions(call, options, pod)
        budget = None if _needs_no_budget(pod) else await _find_disruption_budget(storage, call, pod)
        if budget is not None:
            response = await submit(_build_budget_call(kinds, call, budget, options), _make_disruption_action(pod))
            if response.code >= 400 and response.code != 404:  # 404: the budget is gone by now
                return response
        is_provisional = _is_pod_pending(pod) or (
            budget is not None and not conditions.has_true_condition(pod, "Ready")
        )
        response = await submit(_build_delete_call(call, options, pod if is_provisional else None), EVICTED)
        if response.code != 409 or not is_provisional:
            break
    if response.code >= 400:
        return response
    if not (options.dry_run or call.options.dry_run or pod["metadata"].get("deletionTimestamp")):
        title, node = f"{call.namespace}/{call.name}", pod["spec"].get("nodeName", "")
        log_occurrence("pod was evicted", pod=title, node=node, by="EvictionAPI", uid=pod["metadata"]["uid"])
    revision = response.object.revision if response.object is not None else response.revision
    return body_response(build_created_status(call, revision), 201)


def _build_delete_call(call: Call, options: Options, unchanged_pod: Object | None) -> Call:
    """The deletion of the pod. A pod that bypasses its budget must be unchanged, because it may become ready."""
    if unchanged_pod is not None:
        revision = unchanged_pod["metadata"]["resourceVersion"]
        options = msgspec.structs.replace(options, precondition_resource_version=revision)
    target = msgspec.structs.replace(call.request.target, subresource="")
    request = msgspec.structs.replace(call.request, verb=Verb.DELETE, target=target, options=options, body=b"")
    return call.for_resource(call.resource, request)


def _plan_evicted_pod_deletion(write: Write, kinds: ResourceCatalog) -> None:
    """Delete an evicted pod. A pod that remains gets the condition ``DisruptionTarget``, even if it is terminating."""
    plan_deletion(write, kinds)
    current, encoded = write.current, write.result
    if current is None or encoded is None:
        return
    change = write.change or Change(current.key, (None, None, None), current.mod_revision)
    if change.parts is None:
        return
    status = decode_part(encoded.status)
    if any(DISRUPTION_TARGET.items() <= condition.items() for condition in status.get("conditions") or ()):
        return
    others = [
        condition for condition in status.get("conditions") or () if condition.get("type") != DISRUPTION_TARGET["type"]
    ]
    times = {"lastProbeTime": None, "lastTransitionTime": rfc3339(write.call.now)}
    part = encode_part(status | {"conditions": [*others, DISRUPTION_TARGET | times]})
    write.result = EncodedObject(encoded.metadata, part, encoded.rest, encoded.revision)
    write.change = msgspec.structs.replace(change, parts=(change.parts[0], part, change.parts[2]))


EVICTED = WriteAction(
    Operation.DELETE, apply_to_stored=_plan_evicted_pod_deletion, prepares=False, encodes=False, decodes_partially=True
)


def _needs_no_budget(pod: Object) -> bool:
    phase = (pod.get("status") or {}).get("phase")
    return phase in ("Succeeded", "Failed", "Pending") or bool(pod["metadata"].get("deletionTimestamp"))


def _is_pod_pending(pod: Object) -> bool:
    return (pod.get("status") or {}).get("phase") == "Pending" and not pod["metadata"].get("deletionTimestamp")


async def _find_disruption_budget(storage: StoreClient, call: Call, pod: Object) -> Value | None:
    reply = await storage.range(list_prefix("policy", "poddisruptionbudgets", call.namespace))
    labels = pod["metadata"].get("labels") or {}
    budgets = [value for value in reply.values if _budget_selects(value, labels)]
    if len(budgets) > 1:
        raise errors.status(
            500,
            "InternalError",
            "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.",
        )
    return budgets[0] if budgets else None


def _budget_selects(value: Value, labels: dict[str, str]) -> bool:
    selector = to_encoded_object(value).decode_rest()["spec"].get("selector")
    if selector is None or not (selector.get("matchLabels") or {}).items() <= labels.items():
        return False  # Parsing the selector would take several times as long.
    return from_label_selector(selector).matches(labels)


def _build_budget_call(kinds: ResourceCatalog, call: Call, budget: Value, options: Options) -> Call:
    """An update of the budget's status in the name of the caller."""
    resource = kinds.resource("policy", "v1", "poddisruptionbudgets")
    assert resource is not None
    name = budget.key.rpartition("/")[2]
    target = Target("policy", "v1", resource.plural, call.namespace, name, "status")
    changed = Options(dry_run=options.dry_run or call.options.dry_run, field_manager="kube-apiserver")
    return call.for_resource(resource, Request(Verb.UPDATE, target, options=changed, cause=call.request.cause))


def _make_disruption_action(pod: Object) -> WriteAction:
    return WriteAction(Operation.UPDATE, partial(_consume_disruption, pod))


def _consume_disruption(pod: Object, call: Call, budget: Object | None, kinds: ResourceCatalog) -> Object:
    """The budget with one disruption less. Raises TooManyRequests when it allows none."""
    if budget is None:
        raise call.not_found()
    status = budget.get("status") or {}
    changed = {**budget, "metadata": dict(budget["metadata"]), "status": dict(status)}
    if not conditions.has_true_condition(pod, "Ready") and _allows_unready_eviction(budget):
        return changed
    _require_current_budget(budget, status)
    allowed = status.get("disruptionsAllowed", 0)
    if allowed <= 0:
        raise _build_budget_error(f"The disruption budget {budget['metadata']['name']} {_describe_refusal(status)}")
    disrupted = (status.get("disruptedPods") or {}) | {pod["metadata"]["name"]: rfc3339(call.now)}
    changed["status"] |= {
        "disruptionsAllowed": allowed - 1,
        "disruptedPods": disrupted,
        "conditions": _update_budget_conditions(status, budget, allowed - 1, call.now),
    }
    return changed


def _describe_refusal(status: Object) -> str:
    """Why a budget with this status allows no disruption."""
    condition = conditions.find(status.get("conditions") or (), "DisruptionAllowed") or {}
    message = condition.get("message") if condition.get("status") == "False" else ""
    needed, healthy = status.get("desiredHealthy", 0), status.get("currentHealthy", 0)
    refusal = "does not allow evicting pods currently"
    if message and condition.get("reason") == "SyncFailed":
        return f"{refusal} because it failed sync: {message}"
    if healthy <= needed:
        return f"needs {needed} healthy pods and has {healthy} currently"
    return f"{refusal} ({condition.get('reason')}): {message}" if message else refusal


def _update_budget_conditions(status: Object, budget: Object, allowed: int, now: float) -> list[Object]:
    """The budget's conditions, with ``DisruptionAllowed`` updated for ``allowed`` remaining disruptions."""
    reason = "SufficientPods" if allowed > 0 else "InsufficientPods"
    condition = conditions.make("DisruptionAllowed", allowed > 0, reason, "", now)
    condition["observedGeneration"] = budget["metadata"].get("generation", 0)
    return conditions.put(status.get("conditions") or (), condition)


def _require_current_budget(budget: Object, status: Object) -> None:
    name = budget["metadata"]["name"]
    if status.get("observedGeneration", 0) < budget["metadata"].get("generation", 0):
        raise _build_budget_error(f"The disruption budget {name} is still being processed by the server.", seconds=10)
    if len(status.get("disruptedPods") or {}) > MAX_DISRUPTED:
        text = "DisruptedPods map too big - too many evictions not confirmed by PDB controller"
        raise errors.forbidden("policy", "poddisruptionbudget", name, text)


def _build_budget_error(text: str, seconds: int = 0) -> errors.StatusError:
    message = "Cannot evict pod as it would violate the pod's disruption budget."
    details: Object = {"causes": [{"reason": "DisruptionBudget", "message": text}], "retryAfterSeconds": seconds}
    return errors.status(429, "TooManyRequests", message, details)


def _allows_unready_eviction(budget: Object) -> bool:
    if (budget.get("spec") or {}).get("unhealthyPodEvictionPolicy") == "AlwaysAllow":
        return True
    status = budget.get("status") or {}
    healthy, desired = status.get("currentHealthy", 0), status.get("desiredHealthy", 0)
    return bool(healthy >= desired > 0)
