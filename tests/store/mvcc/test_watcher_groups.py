from collections import Counter

from orchestrator.store.mvcc.history import ChangeRecord
from orchestrator.store.mvcc.watcher_groups import WatcherGroupIndex, WatchFilter
from orchestrator.store.protocol import Value


def record(key: str, node: str = "", before: str | None = None) -> ChangeRecord:
    def value(node_name: str) -> Value:
        return Value(key, (b"",), 1, 1, 1, {"node": node_name} if node_name else {})

    return ChangeRecord(1, 0, False, value(node), None if before is None else value(before), b"")


def find_watchers(index: WatcherGroupIndex[str], change: ChangeRecord) -> list[str]:
    return sorted(watcher for group in index.find(change) for watcher in group.members.values())


def test_a_record_finds_the_prefixes_and_the_key_that_it_is_under() -> None:
    index: WatcherGroupIndex[str] = WatcherGroupIndex()
    for number, (prefix, key) in enumerate(
        [("", ""), ("p/", ""), ("p/a", ""), ("p/a/", ""), ("q/", ""), ("", "p/a/1")]
    ):
        index.join(WatchFilter(prefix, key, (), False), number, prefix or key or "all")
    assert find_watchers(index, record("p/a/1")) == ["all", "p/", "p/a", "p/a/", "p/a/1"]


def test_of_thousands_by_node_a_record_finds_the_old_and_the_new() -> None:
    index: WatcherGroupIndex[str] = WatcherGroupIndex()
    for number in range(5000):
        index.join(WatchFilter("p/", "", (("node", f"n{number}"),), False), number, f"n{number}")
    assert find_watchers(index, record("p/a/1", "n7", before="n9")) == ["n7", "n9"]
    assert Counter(group.filter for group in index.find(record("p/a/1", "n7", before="n7"))).total() == 1


def test_who_left_is_not_found() -> None:
    index: WatcherGroupIndex[str] = WatcherGroupIndex()
    group = index.join(WatchFilter("p/", "", (("node", "a"),), False), 1, "gone")
    assert find_watchers(index, record("p/1", "a")) == ["gone"]
    index.leave(group, 1)
    assert find_watchers(index, record("p/1", "a")) == []
