from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.oom_group import find_container_cgroup


@pytest.mark.parametrize(
    ("memberships", "group"),
    [
        ("0::/system.slice/docker-abc123.scope\n", Path("/sys/fs/cgroup/system.slice/docker-abc123.scope")),
        ("0::/user.slice/session-1.scope\n", None),
        ("0::/../docker-abc123.scope\n", None),
        ("4:memory:/docker/abc123\n0::/\n", None),
    ],
)
def test_only_the_unified_group_of_the_container_itself_is_changed(memberships, group):
    assert find_container_cgroup(memberships, "abc123") == group
