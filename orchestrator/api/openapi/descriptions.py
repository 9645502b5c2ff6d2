"""What ``kubectl explain`` says about the fields of object metadata."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

META_FIELDS: Final[Mapping[str, str]] = {
    "annotations": "Annotations are key-value pairs for tools and people. Their values may be long; nothing selects by "
    "them.",
    "creationTimestamp": "CreationTimestamp is a timestamp: the server's time at the object's creation. Read-only.",
    "deletionGracePeriodSeconds": "The seconds that the object has to end by itself after its deletion. Read-only.",
    "deletionTimestamp": "The time after which the object is removed, once it has no finalizers. Set by a deletion. "
    "Read-only.",
    "finalizers": "Names of controllers that have work to do before the object is removed. Each removes its own entry.",
    "generateName": "A prefix from which the server makes a unique name if no name is given.",
    "generation": "A number that grows with each change of the desired state. Read-only.",
    "labels": "Key-value pairs by which selectors choose objects.",
    "managedFields": "Which client manages which fields, as recorded for server-side apply.",
    "name": "The object's name, unique among objects of its kind in the namespace. It cannot be changed.",
    "namespace": "The namespace of the object; empty for kinds that belong to the whole cluster. It cannot be changed.",
    "ownerReferences": "The objects that this one depends on. When all of them are gone, it is deleted too.",
    "resourceVersion": "An opaque value that changes with the object, by which clients watch and detect conflicts. "
    "Read-only.",
    "selfLink": "Deprecated: the server does not set this field.",
    "uid": "An identifier that no other object ever has, not even a later one of the same name. Read-only.",
}
