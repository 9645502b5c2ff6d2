"""Writes to the status subresource: only metadata and status are read, checked and compared.

Clients send the whole object back, and its spec is most of it. What is neither metadata nor status is shared with the
current object.
"""

from __future__ import annotations

from typing import Any

import msgspec

from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.managed import own_by_update
from orchestrator.apiserver.objects import check_kind, checked, rules_of, settle_name
from orchestrator.apiserver.writes.update import check_preconditions, keep_server_metadata, unversioned


class _Body(msgspec.Struct):
    """Fields that are not named here are skipped by the decoder."""

    apiVersion: str = ""
    kind: str = ""
    metadata: Any = None
    status: Any = None


_body = msgspec.msgpack.Decoder(_Body).decode


def update_status(call: Call, old: Object | None, kinds: Catalog) -> Object:
    """PUT: the status of the body replaces the current one."""
    try:
        body = _body(call.request.body)
    except (msgspec.DecodeError, msgspec.ValidationError) as wrong:
        raise errors.bad_request(f"the body of the request is no object: {wrong}") from wrong
    resource = call.resource
    check_kind(kinds, resource.api_version, resource.kind, {"apiVersion": body.apiVersion, "kind": body.kind})
    parts: Object = {"metadata": {} if body.metadata is None else body.metadata}
    if body.status is not None:
        parts["status"] = body.status
    sent = checked(kinds, call, parts, resource)
    sent.setdefault("metadata", {})
    settle_name(call, sent["metadata"])
    if old is None:
        raise call.not_found()
    if not check_preconditions(call, sent, old) and not rules_of(resource).unconditional_update:
        raise unversioned(call)
    keep_server_metadata(sent, old)
    return with_status(call, old, sent, kinds)


def with_status(call: Call, old: Object, sent: Object, kinds: Catalog) -> Object:
    """``old`` with the metadata and status of ``sent``. The caller's field manager owns the changed fields."""
    if not isinstance(call.resource, CustomResource):
        rules_of(call.resource).complete_status(call.resource.api_version, sent)
    before = {"metadata": old["metadata"]}
    if "status" in old:
        before["status"] = old["status"]
    own_by_update(kinds, call, before, sent)
    new = {**old, "metadata": sent["metadata"]}
    if sent.get("status") is not None:
        new["status"] = sent["status"]
    else:
        new.pop("status", None)
    return new
