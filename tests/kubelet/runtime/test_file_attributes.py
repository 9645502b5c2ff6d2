"""A pod that only Landlock confines changes the modes, owners, times and attributes of no files but its own."""

import json
import os

import pytest

from orchestrator.kubelet.runtime.runtime import Mount
from tests.kubelet.runtime.machine import BY_DEFAULT, LANDLOCK, ROOT_LANDLOCK, needs_root

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

CHANGES = """
import fcntl, json, os, sys
def attempt(change):
    try:
        change()
    except OSError as error:
        return error.strerror
    return "done"
path, ids = sys.argv[1], (os.getuid(), os.getgid())
os.symlink(path, link := f"link{os.getpid()}")
folder, name = os.open(os.path.dirname(path), os.O_PATH), os.path.basename(path)
changes = [
    lambda: os.chmod(path, 0o600),
    lambda: os.chmod(link, 0o600),
    lambda: os.chmod(name, 0o600, dir_fd=folder),
    lambda: os.chmod(f"/proc/self/fd/{os.open(path, os.O_PATH)}", 0o640),
    lambda: os.chown(path, *ids),
    lambda: os.lchown(path, *ids),
    lambda: os.chown(name, *ids, dir_fd=folder),
    lambda: os.utime(path),
    lambda: os.utime(path, (1, 2)),
    lambda: os.setxattr(path, "user.gone", b""),
    lambda: os.removexattr(path, "user.gone", follow_symlinks=False),
    lambda: os.setxattr(path, "user.kept", b"value", follow_symlinks=False),
    lambda: os.fchmod(os.open(path, 0), 0o640),
    lambda: os.fchown(os.open(path, 0), *ids),
    lambda: os.utime(os.open(path, 0), (3, 4)),
    lambda: os.setxattr(os.open(path, 0), "user.kept", b"value"),
    lambda: fcntl.ioctl(file := os.open(path, 0), 0x40086602, fcntl.ioctl(file, 0x80086601, bytes(8))),
]
print(json.dumps(sorted(set(map(attempt, changes)))))
"""


async def change(machine, container_id, path):
    result = await machine.kit.runtime.exec(container_id, ["/usr/bin/python3", "-c", CHANGES, str(path)], 30)
    return json.loads(result.output)


@pytest.mark.parametrize(
    ("means", "pod"),
    [(LANDLOCK, {"strict": True}), (LANDLOCK, BY_DEFAULT), pytest.param(ROOT_LANDLOCK, BY_DEFAULT, marks=needs_root)],
)
async def test_only_the_files_that_a_pod_may_write_can_be_changed(machine, pod):
    own, read_only, similar = (machine.create_volume(name) / "file" for name in ("open", "closed", "open2"))
    for file in (own, read_only, similar):
        file.touch()
    mounts = (Mount(str(own.parent), "/open"), Mount(str(read_only.parent), "/closed", read_only=True))
    container_id = await machine.start_pod(pod=pod, mounts=mounts)
    for file in (machine.home / "diary", machine.data_dir / "ca.key", read_only, similar):
        before = file.stat().st_ctime_ns
        assert await change(machine, container_id, file) == ["Permission denied"]
        assert file.stat().st_ctime_ns == before
    assert await change(machine, container_id, own) == ["done"]
    assert (own.stat().st_mode & 0o777, own.stat().st_atime, own.stat().st_mtime) == (0o640, 3, 4)
    assert {name: os.getxattr(own, name) for name in os.listxattr(own) if "user." in name} == {"user.kept": b"value"}


@pytest.mark.parametrize("means", [LANDLOCK, pytest.param(ROOT_LANDLOCK, marks=needs_root)])
async def test_the_usual_programs_work_with_the_files_of_the_pod(machine):
    script = f"""
        set -e; mkdir a; echo text >a/file; chmod 500 a/file; touch -d @5 a/file; ln -s {machine.home}/diary a/link
        touch -h -d @7 a/link; chown -h $(id -u) a/link; cp -a a b; tar c b | tar x -C "$TMPDIR"; touch /dev/stdout
        stat -c '%a %Y' "$TMPDIR/b/file" "$TMPDIR/b/link"; chmod 600 missing 2>&1 | grep -o 'No such file'
    """
    container_id = await machine.start_pod(pod=BY_DEFAULT)
    assert await machine.run_script(container_id, script) == "500 5\n777 7\nNo such file\n"
