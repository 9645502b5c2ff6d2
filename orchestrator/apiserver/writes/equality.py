"""Pure functions that compare two versions of an object."""

from orchestrator.apimachinery.encoded import Object


def is_equal_ignoring_times(new: Object, old: Object) -> bool:
    """Whether a write would change nothing but the times of managed fields."""
    for key in new | old:
        if key != "metadata" and new.get(key) != old.get(key):
            return False
    new_metadata, old_metadata = new["metadata"], old["metadata"]
    for key in new_metadata | old_metadata:
        if key not in ("managedFields", "resourceVersion") and new_metadata.get(key) != old_metadata.get(key):
            return False
    return _strip_times(new_metadata.get("managedFields")) == _strip_times(old_metadata.get("managedFields"))


def _strip_times(entries: list[Object] | None) -> list[Object]:
    return [{key: value for key, value in entry.items() if key != "time"} for entry in entries or ()]
