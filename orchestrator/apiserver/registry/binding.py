"""``pods/binding``: the scheduler's decision becomes ``spec.nodeName``, once."""

from typing import Any

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.releases import reports_revision_in_status
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object, encode_part
from orchestrator.apimachinery.field import invalid, not_supported
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apimachinery.names import check_dns_subdomain
from orchestrator.apiserver.call import Call, body_response
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.objects import decode_typed_body
from orchestrator.apiserver.writes.write import Write, diff_parts
from orchestrator.client.protocol import Response
from orchestrator.store.protocol import Change

CREATED = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": 201}


def decode_binding(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """The Binding that the body describes."""
    body = decode_typed_body(kinds, call, ("", "v1", "Binding"))
    name = (body.get("metadata") or {}).get("name", "")
    if call.name and name != call.name:
        raise errors.bad_request("name in URL does not match name in Binding object")
    if not (body.get("target") or {}).get("name"):
        raise errors.bad_request("target.name: Required value")
    target = body["target"]
    if target.get("kind") not in (None, "", "Node"):
        raise errors.bad_request(str(not_supported("target.kind", target["kind"], ("Node", "<empty>"))))
    if messages := check_dns_subdomain(target["name"]):
        raise errors.bad_request(str(invalid("target.name", target["name"], messages[0])))
    return body


def bind_pod(write: Write, kinds: ResourceCatalog) -> None:
    """Assign the pod to the node of the Binding.

    Raises NotFound, or Conflict for a pod that is on a node already, is gated, or is being deleted.
    """
    requested_binding, pod, current = write.new, write.old, write.current
    assert requested_binding is not None
    binding_metadata, node = requested_binding.get("metadata") or {}, requested_binding["target"]["name"]
    if pod is None or current is None:
        raise errors.not_found("", "pods", write.call.name or binding_metadata.get("name", ""))
    _require_bindable(binding_metadata, pod)
    metadata = {key: value for key, value in pod["metadata"].items() if key != "resourceVersion"}
    for key in ("annotations", "labels"):
        if binding_metadata.get(key):
            metadata[key] = (metadata.get(key) or {}) | binding_metadata[key]
    rest = {key: value for key, value in pod.items() if key not in ("metadata", "status")}
    spec = {key: value for key, value in pod["spec"].items() if key != "schedulingGates"}
    rest["spec"] = spec | {"nodeName": node}
    status = with_scheduled_condition(pod.get("status") or {}, rfc3339(write.call.now))
    status.pop("nominatedNodeName", None)
    encoded = EncodedObject(encode_part(metadata), encode_part(status), encode_part(rest))
    fields = current.fields | {"spec.nodeName": node}
    write.result = encoded
    write.change = Change(current.key, diff_parts(encoded, current), current.mod_revision, fields)


def build_created_status(call: Call, revision: int) -> Object:
    if revision and reports_revision_in_status(call.resource.minor):
        return CREATED | {"metadata": {"resourceVersion": str(revision)}}
    return CREATED


def build_created_response(write: Write, encoded: EncodedObject) -> Response:
    return body_response(build_created_status(write.call, encoded.revision), 201, write.call.warnings)


def binding_key(call: Call) -> str:
    """The key of the pod: by the path of ``pods/binding``, by the name in the body of ``bindings``."""
    name = call.name
    if not name:
        body: Any = call.decode_body()
        metadata = body.get("metadata") if isinstance(body, dict) else None
        name = str(metadata.get("name") or "") if isinstance(metadata, dict) else ""
    return object_key("", "pods", call.namespace, name)


def _require_bindable(binding_metadata: Object, pod: Object) -> None:
    metadata, spec = pod["metadata"], pod["spec"]
    name, uid = metadata["name"], binding_metadata.get("uid")
    if uid and uid != metadata["uid"]:
        reason = f"Precondition failed: UID in precondition: {uid}, UID in object meta: {metadata['uid']}"
        raise errors.conflict("", "pods", name, reason)
    if (version := binding_metadata.get("resourceVersion")) and version != metadata["resourceVersion"]:
        versions = f"precondition: {version}, ResourceVersion in object meta: {metadata['resourceVersion']}"
        raise errors.conflict("", "pods", name, f"Precondition failed: ResourceVersion in {versions}")
    if metadata.get("deletionTimestamp"):
        raise errors.conflict("", "pods/binding", name, f"pod {name} is being deleted, cannot be assigned to a host")
    if spec.get("nodeName"):
        reason = f'pod {name} is already assigned to node "{spec["nodeName"]}"'
        raise errors.conflict("", "pods/binding", name, reason)
    if spec.get("schedulingGates"):
        raise errors.conflict("", "pods/binding", name, f"pod {name} has non-empty .spec.schedulingGates")


def with_scheduled_condition(status: Object, now: str) -> Object:
    """The status with the condition PodScheduled true."""
    conditions = [condition for condition in status.get("conditions") or () if condition.get("type") != "PodScheduled"]
    scheduled_condition = {"type": "PodScheduled", "status": "True", "lastProbeTime": None, "lastTransitionTime": now}
    return status | {"conditions": [*conditions, scheduled_condition]}
