"""The field manager of a controller, and the fields that the controller has applied under other names. Pure."""

from collections.abc import Collection
from hashlib import sha256

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.managed_fields.field_sets import union
from orchestrator.client.kinds import Kind
from orchestrator.controllers.framework.unchanged import is_applied_entry

SHARED_MANAGER = "podium-controller"
"""The manager in the objects that any controller of Podium 0.8.0 or earlier has applied."""
MAX_MANAGER_BYTES = 128
"""The API's limit."""


def build_default_manager(kind: Kind, name: str) -> str:
    """``podium-controller/KIND/NAME``. Parts that are too long end in a hash."""
    prefix = f"{SHARED_MANAGER}/{_shorten(kind.label, MAX_MANAGER_BYTES // 2)}/"
    return prefix + _shorten(name, MAX_MANAGER_BYTES - len(prefix))


def _shorten(text: str, max_bytes: int) -> str:
    encoded = text.encode()
    if len(encoded) <= max_bytes:
        return text
    return encoded[: max_bytes - 8].decode(errors="ignore") + sha256(encoded).hexdigest()[:8]


def list_appliers(live: Object) -> list[str]:
    return [entry["manager"] for entry in live["metadata"].get("managedFields") or () if is_applied_entry(entry)]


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
