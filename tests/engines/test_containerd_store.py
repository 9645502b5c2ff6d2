"""Docker as version 29 sets it up: images in containerd's root, here on a small disk, and 1,024 open files."""

import os
import subprocess

import pytest

from tests.e2e.conftest import daemon, space
from tests.e2e.daemon import CommandFailed
from tests.e2e.workloads import pod, shell
from tests.engines.root import STORE_DIRECTORY

__all__ = ["daemon", "space"]
pytestmark = [pytest.mark.engines, pytest.mark.parametrize("runtime", ["docker"], indirect=True, scope="module")]


def test_a_container_may_open_as_many_files_as_the_hard_limit_allows(space):
    default = subprocess.check_output(["docker", "run", "--rm", "busybox:e2e", "sh", "-c", "ulimit -Sn; ulimit -Hn"])
    assert default.split() == [b"1024", b"8192"]
    space.apply(pod("files", shell("docker", "sleep 600")))
    space.ready("files")
    assert space.exec("files", "ulimit -Sn") == "8192\n"


def test_the_node_measures_the_disk_of_containerd(daemon):
    disk = os.statvfs(STORE_DIRECTORY)
    expected = f'"capacityBytes":{disk.f_blocks * disk.f_frsize}'
    path = "/api/v1/nodes/node-1/proxy/stats/summary"
    daemon.wait("the size of the disk", lambda: expected in daemon.kubectl("get", "--raw", path).replace(" ", ""))


def test_a_load_fails_if_the_unpacked_image_does_not_fit(daemon, tmp_path):
    script = "truncate -s 200M zeros; tar c zeros | docker import - large:1; docker save large:1 >large.tar"
    subprocess.run(["sh", "-ec", f"{script}; docker rmi large:1"], cwd=tmp_path, check=True)
    disk, filler = os.statvfs(STORE_DIRECTORY), STORE_DIRECTORY / "filler"
    subprocess.run(["fallocate", "-l", str(disk.f_bavail * disk.f_frsize - 150 * 2**20), filler], check=True)
    try:
        with pytest.raises(CommandFailed, match="no space left"):
            daemon.podium("image", "load", str(tmp_path / "large.tar"))
    finally:
        filler.unlink()


def test_an_image_without_a_name_gets_the_name_of_the_option(daemon, tmp_path):
    script = "date >file; id=$(tar c file | docker import -); docker save $id >nameless.tar; docker rmi $id"
    subprocess.run(["sh", "-ec", script], cwd=tmp_path, check=True)
    assert "shop:1 loaded" in daemon.podium("image", "load", str(tmp_path / "nameless.tar"), "--name", "shop:1")
    subprocess.run(["docker", "rmi", "shop:1"], check=True)
