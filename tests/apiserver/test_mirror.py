import pickle

import pytest

from orchestrator.apimachinery.encoded import encode
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.store.protocol import Event, Value

KEY = "core/namespaces/a"
PARTS = encode({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"}}).parts()


def test_what_is_put_is_found_with_its_revision() -> None:
    mirror = ObjectMirror()
    mirror.put(KEY, PARTS, 3)
    mirrored = mirror.get(KEY)
    assert mirrored is not None
    assert mirrored["metadata"]["resourceVersion"] == "3"


def test_an_older_event_changes_nothing() -> None:
    mirror = ObjectMirror()
    mirror.put(KEY, PARTS, 3)
    mirror.drop(KEY, 4)
    mirror.put(KEY, PARTS, 2)
    assert mirror.get(KEY) is None


def test_the_generation_counts_real_changes_only() -> None:
    mirror = ObjectMirror()
    mirror.put(KEY, PARTS, 3)
    before = mirror.generation
    mirror.put(KEY, PARTS, 3)
    assert mirror.generation == before


def test_a_fresh_list_forgets_what_is_not_in_it() -> None:
    mirror = ObjectMirror()
    mirror.put(KEY, PARTS, 3)
    mirror.drop_unlisted("core/namespaces/", set(), 9)
    assert mirror.get(KEY) is None


def test_a_kind_that_is_not_mirrored_is_not_kept() -> None:
    mirror = ObjectMirror()
    mirror.put("core/pods/default/p", PARTS, 3)
    assert mirror.get("core/pods/default/p") is None


def delete_through_watch(mirror: ObjectMirror, revision: int) -> None:
    mirror.drop_unlisted("core/namespaces/", {KEY}, 3)
    mirror.apply_watch_events(
        revision, [Event(deleted=True, created=False, value=Value(KEY, PARTS, revision, 3, 1, {}, 0))]
    )


def delete_through_list(mirror: ObjectMirror, revision: int) -> None:
    mirror.drop_unlisted("core/namespaces/", set(), revision)


@pytest.mark.parametrize("delete", [delete_through_watch, delete_through_list])
@pytest.mark.parametrize("commit_is_first", [True, False])
def test_a_deleted_object_leaves_nothing_in_memory(delete, commit_is_first: bool) -> None:
    mirror = ObjectMirror()
    mirror.put(KEY, PARTS, 3)
    if commit_is_first:
        mirror.drop(KEY, 4)
    delete(mirror, 4)
    if not commit_is_first:
        mirror.drop(KEY, 4)
    assert KEY.encode() not in pickle.dumps(mirror)


@pytest.mark.parametrize("delete", [delete_through_watch, delete_through_list])
def test_a_late_read_does_not_bring_back_a_deleted_object(delete) -> None:
    mirror = ObjectMirror()
    mirror.put(KEY, PARTS, 3)
    delete(mirror, 4)
    mirror.put(KEY, PARTS, 3)
    assert mirror.get(KEY) is None
    mirror.put(KEY, PARTS, 5)
    assert mirror.get(KEY) is not None


def test_a_watch_frame_before_the_first_list_does_not_hide_older_objects() -> None:
    mirror = ObjectMirror()
    newer_value = Value("core/namespaces/b", PARTS, 9, 9, 1, {}, 0)
    mirror.apply_watch_events(9, [Event(deleted=False, created=True, value=newer_value)])
    mirror.put(KEY, PARTS, 3)
    assert mirror.get(KEY) is not None
