"""The field manager of a controller, and the fields that the controller has applied under other names. Pure."""

from collections.abc import Collection
from hashlib import sha256

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.managed_fields.field_sets import difference, intersection, union
from orchestrator.client.cache import Cache
from orchestrator.client.kinds import Kind
from orchestrator.controllers.framework.unchanged import find_applied_entry, is_applied_entry

SHARED_MANAGER = "podium-controller"
"""The manager in the objects that any controller of Podium 0.8.0 or earlier has applied."""
MAX_MANAGER_BYTES = 128
"""The API's limit."""
KEY_SEPARATOR = "#"


def build_default_manager(kind: Kind, name: str) -> str:
    """``podium-controller/KIND/NAME``. Parts that are too long end in a hash."""
    prefix = f"{SHARED_MANAGER}/{_shorten(kind.label, MAX_MANAGER_BYTES // 2)}/"
    return prefix + _shorten(name, MAX_MANAGER_BYTES - len(prefix))


def build_sharing_manager(manager: str, key: str) -> str:
    """``MANAGER#KEY``: the manager of the fields that the reconciled object ``key`` applies without being the owner."""
    prefix = build_sharing_prefix(manager)
    return prefix + _shorten(key, MAX_MANAGER_BYTES - len(prefix.encode()), digits=16)


def build_sharing_prefix(manager: str) -> str:
    return _shorten(manager, MAX_MANAGER_BYTES * 3 // 4) + KEY_SEPARATOR


def list_abandoned_managers(appliers: Collection[str], manager: str, reconciled: Cache) -> set[str]:
    """Those of ``appliers`` that stand for a deleted object of the controller ``manager``."""
    prefix, abandoned = build_sharing_prefix(manager), set()
    for name in appliers:
        key = name.removeprefix(prefix)
        # Outside the scope of the cache, an object may exist unseen.
        if key != name and key not in reconciled and reconciled.scope.contains(key.rpartition("/")[0], None):
            abandoned.add(name)
    if abandoned:  # A long key ends in a hash.
        abandoned.difference_update(build_sharing_manager(manager, key) for key in reconciled.keys())  # noqa: SIM118
    return abandoned


def _shorten(text: str, max_bytes: int, digits: int = 8) -> str:
    encoded = text.encode()
    if len(encoded) <= max_bytes:
        return text
    return encoded[: max_bytes - digits].decode(errors="ignore") + sha256(encoded).hexdigest()[:digits]


def list_appliers(live: Object) -> list[str]:
    return [entry["manager"] for entry in live["metadata"].get("managedFields") or () if is_applied_entry(entry)]


def list_remaining_holders(before: Object, after: Object, manager: str) -> set[str]:
    """The sharing managers that still have a field which ``manager`` has given up between ``before`` and ``after``."""
    entries = [
        entry for entry in after["metadata"].get("managedFields") or () if KEY_SEPARATOR in entry.get("manager", "")
    ]
    if not entries:
        return set()
    old, new = ((find_applied_entry(live, manager) or {}).get("fieldsV1") or {} for live in (before, after))
    omitted = difference(old, new)
    return {entry["manager"] for entry in entries if intersection(omitted, entry.get("fieldsV1") or {})}


def may_be_former_manager(manager: str, kind: Kind) -> bool:
    """Whether ``manager`` is the default of a controller of ``kind``."""
    return manager == SHARED_MANAGER or manager.startswith(build_default_manager(kind, ""))


def transfer_fields(live: Object, former: Collection[str], manager: str) -> list[Object]:
    """The ``managedFields`` in which ``manager`` has applied the fields of the ``former`` managers too."""
    kept: list[Object] = []
    merged: Object = {}
    for entry in live["metadata"]["managedFields"]:
        if is_applied_entry(entry) and entry["manager"] in (manager, *former):
            fields = union(merged.get("fieldsV1") or {}, entry.get("fieldsV1") or {})
            merged = {**entry, "manager": manager, "fieldsV1": fields}
        else:
            kept.append(entry)
    return [*kept, merged]
