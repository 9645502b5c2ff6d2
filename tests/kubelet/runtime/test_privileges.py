"""What privileged containers get where the machine withholds capabilities from the engine."""

from typing import Any

import pytest

from orchestrator.kubelet.runtime.docker import privileges
from orchestrator.kubelet.runtime.docker.privileges import (
    CAPABILITIES,
    CapabilityLimits,
    drop_withheld_capabilities,
    missing_capabilities,
)
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ExecResult

ALL_CAPABILITIES_MASK = (1 << len(CAPABILITIES)) - 1


@pytest.mark.parametrize(
    ("held", "expected"),
    [
        (ALL_CAPABILITIES_MASK, ()),
        (0x1FFFEFFFFFF, ("SYS_RESOURCE",)),
        (ALL_CAPABILITIES_MASK & ~(1 << 0 | 1 << 21 | 1 << 37), ("CHOWN", "SYS_ADMIN", "AUDIT_READ")),
    ],
)
def test_capabilities_are_named_by_their_number(held: int, expected: tuple[str, ...]) -> None:
    assert missing_capabilities(held) == expected


def host_config(**fields: Any) -> dict[str, Any]:
    return {"Privileged": False, "CapAdd": [], "CapDrop": [], "Binds": ["/data:/data"], **fields}


def test_an_engine_that_lacks_nothing_gets_the_same_settings() -> None:
    assert drop_withheld_capabilities(host_config(Privileged=True), ()) == host_config(Privileged=True)


def test_all_capabilities_are_all_that_there_are() -> None:
    restricted = drop_withheld_capabilities(host_config(CapAdd=["ALL"], CapDrop=["CHOWN"]), ("SYS_RESOURCE",))
    assert restricted == host_config(CapAdd=["ALL"], CapDrop=["CHOWN", "SYS_RESOURCE"])


def test_a_mount_of_the_user_at_sys_stays() -> None:
    restricted = drop_withheld_capabilities(
        host_config(Privileged=True, Binds=["/elsewhere:/sys:ro"]), ("SYS_RESOURCE",)
    )
    assert restricted["Binds"] == ["/elsewhere:/sys:ro"]


@pytest.mark.parametrize(
    ("error", "privileged"),
    [("", True), ("exec: /bin/true: no such file or directory", True), ("runc: unable to apply caps: no", False)],
)
async def test_only_an_engine_that_lacks_a_capability_gets_other_settings(
    error: str, privileged: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def run_tool(docker: Any, command: list[str], **kwargs: Any) -> ExecResult:
        if error and "Privileged" in kwargs["host"]:
            raise RuntimeFailure("ToolFailed", error)
        return ExecResult(0, b"000001fffeffffff\n")

    monkeypatch.setattr(privileges, "run_tool", run_tool)
    restricted = await CapabilityLimits().restrict_host_config(None, host_config(Privileged=True))  # type: ignore[arg-type]
    assert restricted["Privileged"] is privileged
    assert restricted["CapDrop"] == ([] if privileged else ["SYS_RESOURCE"])
