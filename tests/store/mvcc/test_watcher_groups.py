from collections import Counter

from orchestrator.store.mvcc.history import ChangeRecord
from orchestrator.store.mvcc.watcher_groups import WatcherGroupIndex, WatchFilter
from orchestrator.store.protocol import Value


def record(key: str, node: str = "", before: str | None = None) -> ChangeRecord:
    def value(of: str) -> Value:
        return Value(key, (b"",), 1, 1, 1, {"node": of} if of else {})

    return ChangeRecord(1, 0, False, value(node), None if before is None else value(before), b"")


def found(audiences: WatcherGroupIndex[str], what: ChangeRecord) -> list[str]:
    return sorted(watcher for audience in audiences.find(what) for watcher in audience.members.values())


def test_a_record_finds_the_prefixes_and_the_key_that_it_is_under() -> None:
    audiences: WatcherGroupIndex[str] = WatcherGroupIndex()
    for number, (prefix, key) in enumerate(
        [("", ""), ("p/", ""), ("p/a", ""), ("p/a/", ""), ("q/", ""), ("", "p/a/1")]
    ):
        audiences.join(WatchFilter(prefix, key, (), False), number, prefix or key or "all")
    assert found(audiences, record("p/a/1")) == ["all", "p/", "p/a", "p/a/", "p/a/1"]


def test_of_thousands_by_node_a_record_finds_the_old_and_the_new() -> None:
    audiences: WatcherGroupIndex[str] = WatcherGroupIndex()
    for number in range(5000):
        audiences.join(WatchFilter("p/", "", (("node", f"n{number}"),), False), number, f"n{number}")
    assert found(audiences, record("p/a/1", "n7", before="n9")) == ["n7", "n9"]
    assert Counter(audience.filter for audience in audiences.find(record("p/a/1", "n7", before="n7"))).total() == 1


def test_who_left_is_not_found() -> None:
    audiences: WatcherGroupIndex[str] = WatcherGroupIndex()
    audience = audiences.join(WatchFilter("p/", "", (("node", "a"),), False), 1, "gone")
    assert found(audiences, record("p/1", "a")) == ["gone"]
    audiences.leave(audience, 1)
    assert found(audiences, record("p/1", "a")) == []
