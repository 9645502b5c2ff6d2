"""Run a command beside other end-to-end tests: ``python -m tests.support.isolate COMMAND...``, as root.

The command gets its own network, processes, ``/run`` and Docker engine, which all end with the command.
The network reaches no other machine.
"""

import os
import shutil
import subprocess
import sys
import tempfile

from tests.e2e.binaries import require_binary
from tests.engines.servers import UPLINK_SETUP
from tools.runner.execution import CANNOT_RUN_STATUS

NAMESPACES = ("unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child")
SCRIPT = f"""{UPLINK_SETUP}
findmnt --list --output TARGET | grep -F "$(dirname "$0")/pytest-of-" | tac | xargs -rd '\\n' umount --lazy || true
mkdir "$0/sys"
mount -t sysfs sysfs "$0/sys"
mount --rbind /sys/fs/cgroup "$0/sys/fs/cgroup"
mount --move "$0/sys" /sys
mkdir -p /var/lib/cni /var/lib/kubelet
for folder in /run /var/lib/cni /var/lib/kubelet; do mount -t tmpfs -o mode=755 tmpfs $folder; done
resolver=$(realpath -m /etc/resolv.conf)
[ -e "$resolver" ] || install -D /dev/null "$resolver"
touch "$0/resolv.conf"
mount --bind "$0/resolv.conf" "$resolver"
mount --make-rshared /
unset DOCKER_HOST
setsid dockerd --data-root "$0/docker" >"$0/dockerd.log" 2>&1 &
timeout 120 sh -c 'until docker info >/dev/null 2>&1; do sleep 0.2; done' || {{ cat "$0/dockerd.log"; exit 1; }}
exec "$@"
"""
"""The namespace starts with a copy of each mount of the running steps, which would outlast its step and keep pytest
from removing that step's directory. The script unmounts these copies; some may have gone with their directories.

``/sys`` is mounted again because it lists the network interfaces of the namespace that has mounted it.
"""


def main(command):
    if os.geteuid() or not all(map(shutil.which, ("dockerd", "docker", "tini"))):
        print("An isolated step needs root, Docker and tini.")
        return CANNOT_RUN_STATUS
    for name in ("kubectl-1.37", "helm"):  # The namespace has no access to the package index.
        require_binary(name)
    with (
        tempfile.TemporaryDirectory(prefix="podium-isolated-") as folder,
        subprocess.Popen([*NAMESPACES, "tini", "-g", "--", "sh", "-ec", SCRIPT, folder, *command]) as process,
    ):
        try:
            return process.wait()
        finally:
            process.wait()  # After Ctrl-C, pytest needs the engine while it stops its clusters.


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
