"""Which machine holds a volume that an earlier release created on several machines."""

import pytest

from orchestrator.client.nodes.volumes import VolumeDirectory
from orchestrator.controllers.volumes.placement import choose_holders


@pytest.mark.parametrize(
    ("data_dirs", "has_files", "consumers", "holders"),
    [
        (("data", "data"), True, [], ["a", "b"]),
        (("data", "data"), True, ["b"], ["b"]),
        (("data", "data"), False, [], ["a"]),
        (("member-1", "member-1"), True, [], ["a"]),
        (("member-1", "member-2"), True, [], ["a", "b"]),
    ],
)
def test_different_files_leave_the_choice_open_unless_a_pod_uses_them(data_dirs, has_files, consumers, holders):
    paths = zip("ab", data_dirs, strict=True)
    directories = [VolumeDirectory((node,), f"/{path}/claims/v", True, has_files) for node, path in paths]
    assert [directory.nodes[0] for directory in choose_holders(directories, consumers)] == holders
