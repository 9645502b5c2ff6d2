import random
from collections.abc import Iterable

import pytest

from orchestrator.apimachinery.encoded import encode
from orchestrator.apimachinery.selectors import parse_label_selector
from orchestrator.client.cache import MutableCache
from orchestrator.client.kinds import PODS
from orchestrator.client.view import View


def index_by_app(view: View) -> Iterable[str]:
    return (view.labels.get("app", ""),)


def index_by_tier(view: View) -> Iterable[str]:
    return (view.labels.get("tier", ""),)


def make_cache() -> MutableCache:
    cache = MutableCache(PODS, {"label": index_by_app})
    metadata = {"name": "a", "namespace": "default", "uid": "1", "labels": {"app": "web", "tier": "front"}}
    cache.put(encode({"apiVersion": "v1", "kind": "Pod", "metadata": metadata}, 5))
    return cache


def test_a_new_index_includes_existing_objects() -> None:
    cache = make_cache()
    cache.add_index("tier", index_by_tier)
    assert [view.name for view in cache.by_index("tier", "front")] == ["a"]


def test_two_components_may_add_the_same_index() -> None:
    cache = make_cache()
    cache.add_index("label", index_by_app)
    assert [view.name for view in cache.by_index("label", "web")] == ["a"]


def test_an_index_name_belongs_to_one_function() -> None:
    with pytest.raises(ValueError, match=r"index 'label' of pods is .*by_app, not .*by_tier"):
        make_cache().add_index("label", index_by_tier)


def test_verify_finds_an_index_that_differs_from_the_objects() -> None:
    cache = make_cache()
    assert cache.verify_indexes() == []
    cache._indexes["label"]["nobody"] = {"default/a": None}
    assert cache.verify_indexes() == ["pods: the index label finds 1 under nobody, there are 0"]


def test_a_list_reports_a_recreated_object_as_deleted_and_created():
    metadata = {"name": "a", "namespace": "default", "uid": "2"}
    changes = make_cache().replace([encode({"apiVersion": "v1", "kind": "Pod", "metadata": metadata}, 7)], 7)
    uids = [(change.old and change.old.uid, change.new and change.new.uid) for change in changes]
    assert uids == [("1", None), (None, "2")]


def read_selector(view):
    return parse_label_selector(view.spec["selector"])


def test_queries_by_label_agree_with_a_scan_after_changes_relists_and_rollbacks():
    rng, cache = random.Random(1), MutableCache(PODS)
    for revision in range(10, 200):
        metadata = {"name": rng.choice("abcd"), "namespace": rng.choice("xy"), "labels": {"app": rng.choice("12")}}
        cache.put(encode({"metadata": metadata, "spec": {"selector": f"app={rng.choice('12')}"}}, revision))
        cache.revision = revision
        if rng.random() < 0.2:
            cache.replace([view.encoded for view in cache.list()[1:]], rng.choice((1, revision)))
        for view in cache.list():
            selector, neighbors = read_selector(view), cache.list(view.namespace)
            selected = [other for other in neighbors if selector.matches(other.labels)]
            selecting = [other.key for other in neighbors if read_selector(other).matches(view.labels)]
            assert cache.select(selector, view.namespace) == selected
            assert cache.find_selecting_keys(read_selector, view) == selecting
