"""The capabilities of a process pod."""

import pytest

from orchestrator.kubelet.runtime.process.capabilities import (
    CAPABILITY_NAMES,
    DEFAULT_CAPABILITIES,
    dropped_capabilities,
)
from orchestrator.kubelet.runtime.process.specification import _describe_process
from orchestrator.kubelet.runtime.runtime import ContainerConfig

ALL = set(CAPABILITY_NAMES)


@pytest.mark.parametrize(
    ("add", "drop", "kept"),
    [
        (["ALL"], [], ALL),
        (["all"], ["cap_net_raw"], ALL - {"NET_RAW"}),
        (["ALL", "KILL"], ["ALL"], {"KILL"}),
        (["BPF", "SYS_TIME"], ["SYS_TIME", "KILL"], DEFAULT_CAPABILITIES - {"KILL"} | {"BPF"}),
    ],
)
def test_all_is_applied_first_and_named_drops_last(add, drop, kept):
    assert {CAPABILITY_NAMES[number] for number in dropped_capabilities(add, drop)} == ALL - kept


def test_a_privileged_container_drops_nothing():
    config = ContainerConfig("app", 0, "image", "image", privileged=True, drop_capabilities=("ALL",))
    assert _describe_process(config, keeps_capabilities=True)["dropped"] == []
