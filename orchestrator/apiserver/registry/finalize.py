"""``namespaces/finalize``: the only way to change ``spec.finalizers``; without any the namespace is removed."""

from __future__ import annotations

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.objects import decode_object, set_name_from_path
from orchestrator.apiserver.writes.update import check_preconditions


def finalize_namespace(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """The namespace with the finalizers of the body."""
    if old is None:
        raise call.not_found()
    requested = decode_object(kinds, call, call.decode_body())
    set_name_from_path(call, requested["metadata"])
    check_preconditions(call, requested, old)
    spec = dict(old.get("spec") or {})
    finalizers = (requested.get("spec") or {}).get("finalizers") or []
    if finalizers:
        spec["finalizers"] = finalizers
    else:
        spec.pop("finalizers", None)
    return old | {"spec": spec}
