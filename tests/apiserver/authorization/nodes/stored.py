"""Fills the node authorizer's index without a server."""

from orchestrator.apimachinery.encoded import encode
from orchestrator.store.protocol import Value


def put_object(relations, key, revision=1, **obj):
    fields = {"spec.nodeName": obj.get("spec", {}).get("nodeName", "")}
    relations.put(Value(key, encode({"metadata": {}, **obj}).parts(), revision, 1, 1, fields))
