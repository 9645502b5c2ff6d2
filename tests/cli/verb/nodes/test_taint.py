import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.nodes.taint import apply_taint_changes, split_nodes_and_taints

TAINT = {"key": "a", "value": "1", "effect": "NoSchedule"}


def test_nodes_and_taints_are_distinguished() -> None:
    node_names, changes = split_nodes_and_taints(
        ["nodes", "node-1", "node/node-2", "a=1:NoSchedule", "b-", "c:NoExecute-"]
    )
    assert node_names == ["node-1", "node-2"]
    assert changes == [(TAINT, False), ({"key": "b"}, True), ({"key": "c", "effect": "NoExecute"}, True)]


def test_a_taint_is_added_beside_one_of_the_same_key_and_another_effect() -> None:
    new = {"key": "a", "effect": "NoExecute"}
    assert apply_taint_changes("node/n", [TAINT], [(new, False)], overwrite=False) == [new, TAINT]


def test_a_key_alone_removes_every_effect() -> None:
    taints = [TAINT, {"key": "a", "effect": "NoExecute"}, {"key": "b", "effect": "NoExecute"}]
    assert apply_taint_changes("node/n", taints, [({"key": "a"}, True)], overwrite=False) == [taints[2]]


def test_another_value_needs_overwrite() -> None:
    new = {**TAINT, "value": "2"}
    with pytest.raises(CommandError, match="node/n has taint a:NoSchedule already"):
        apply_taint_changes("node/n", [TAINT], [(new, False)], overwrite=False)
    assert apply_taint_changes("node/n", [TAINT], [(new, False)], overwrite=True) == [new]


def test_a_missing_taint_cannot_be_removed() -> None:
    with pytest.raises(CommandError, match="node/n has no taint b"):
        apply_taint_changes("node/n", [TAINT], [({"key": "b"}, True)], overwrite=False)


def test_an_unknown_effect_is_refused() -> None:
    with pytest.raises(CommandError, match="found 'Never'"):
        split_nodes_and_taints(["node-1", "a=1:Never"])
