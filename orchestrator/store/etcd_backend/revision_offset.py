"""Converts between etcd's own revisions and those of a cluster that has moved to etcd. Pure.

A new etcd counts from 1, but the cluster's clients know the higher revisions of the previous store. So ``EtcdClient``
presents an etcd whose revisions are all higher by an offset.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from orchestrator.store.etcd_backend.encoding import FIRST_REVISION
from orchestrator.store.etcd_backend.messages import WatchEvent, WatchResponse

REVISION_FIELDS = frozenset(("revision", "create_revision", "mod_revision"))


def shift_revision(revision: int, offset: int) -> int:
    """0 keeps its meaning of "none". A revision from before the move becomes ``FIRST_REVISION``, which no key has."""
    return max(FIRST_REVISION, revision + offset) if revision > 0 else revision


def shift_document(document: Any, offset: int) -> Any:
    """A request or a response of the gateway with ``offset`` added to its revisions."""
    if offset and isinstance(document, list):
        return [shift_document(item, offset) for item in document]
    if offset and isinstance(document, dict):
        return {
            name: str(shift_revision(int(value), offset)) if name in REVISION_FIELDS else shift_document(value, offset)
            for name, value in document.items()
        }
    return document


def shift_watch_response(response: WatchResponse, offset: int) -> WatchResponse:
    if not offset:
        return response
    events = [_shift_event(event, offset) for event in response.events]
    return replace(response, events=events, compact_revision=shift_revision(response.compact_revision, offset))


def _shift_event(event: WatchEvent, offset: int) -> WatchEvent:
    created, modified = shift_revision(event.kv.create_revision, offset), event.kv.mod_revision + offset
    return WatchEvent(replace(event.kv, create_revision=created, mod_revision=modified), event.type)
