"""A machine of its own for the walk, whose pods name arbitrary host paths, commands and addresses.

The root is an empty tmpfs. Only programs and the source tree are mounted into it, read-only. The network has no way
out, and all processes end with the first one.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).parents[3]
NAMESPACES = ("--net", "--mount", "--ipc", "--uts", "--pid", "--fork", "--kill-child", "--propagation", "private")
SCRIPT = """
set -eu
root=$1 source=$2 shared=$3; shift 3
mount -t tmpfs -o mode=755 root "$root"
cd "$root"
for folder in /bin /sbin /lib /lib64 /usr /etc $shared; do
    if [ -L "$folder" ] && [ "$(dirname "$folder")" = / ]; then cp -P "$folder" .; continue; fi
    [ -d "$folder" ] || continue
    mkdir -p ".$folder"
    mount --bind "$folder" ".$folder"
    mount -o remount,bind,ro ".$folder"
done
mkdir -p proc sys dev/pts dev/shm run var/lib var/log root old
mkdir -p -m 1777 tmp
for device in null zero full random urandom tty; do cp -a "/dev/$device" dev; done
ln -s /proc/self/fd dev/fd
ln -s pts/ptmx dev/ptmx
mount -t devpts -o newinstance devpts dev/pts
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
pivot_root . old
cd "$source"
umount --lazy /old
ip link set lo up
ip link add eth0 type veth peer name unplugged
ip link set unplugged up
ip link set eth0 up
ip address add 10.77.0.2/24 dev eth0
ip route add default via 10.77.0.1
"$@"
"""


def run_in_sandbox(*command: str) -> int:
    shared = " ".join(dict.fromkeys((str(ROOT), sys.prefix, sys.base_prefix)))
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": "/root",
        "LANG": "C.UTF-8",
        "PYTHONUNBUFFERED": "1",
        "PYTHONPATH": str(ROOT),
    }
    with tempfile.TemporaryDirectory() as root:
        shell = ["sh", "-c", SCRIPT, "sh", root, str(ROOT), shared, *command]
        return subprocess.run(["unshare", *NAMESPACES, *shell], env=environment, stdin=subprocess.DEVNULL).returncode
