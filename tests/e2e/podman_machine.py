"""A machine without Docker, made of namespaces, whose ordinary user has the account that rootless Podman needs."""

import json
import os
import shlex
import shutil
import subprocess
import sys
from contextlib import contextmanager

from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import CommandFailed, Daemon, run_command
from tests.e2e.ordinary import ROOT, UID, ordinary_user
from tests.support.polling import block_until

SELECT_OCI_RUNTIME = r"""
if grep -qs . /sys/fs/cgroup/unified/cgroup.controllers; then
    mkdir -p /etc/containers/containers.conf.d
    printf '[engine]\nruntime = "runc"\n' >/etc/containers/containers.conf.d/runc.conf
fi
"""
"""Podman prefers crun, which refuses to run on a machine that has controllers in both versions of cgroups."""
BOOT = f"""
ip link set lo up
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
mount -t tmpfs tmpfs /dev/net
mknod -m 666 /dev/net/tun c 10 200
mkdir /run/etc /run/etc-work
mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work /etc
rm -f /etc/resolv.conf
touch /etc/resolv.conf
echo "ann:x:{UID}:{UID}::$1:/bin/sh" >>/etc/passwd
echo "$2" | tee /etc/subuid >/etc/subgid
{SELECT_OCI_RUNTIME}
install -d -o {UID} -m 700 /run/user/{UID}
mount --make-rshared /
"""
"""Runs in new namespaces. $1 is the user's home directory, and $2 is the user's line in ``/etc/subuid``."""
SETUP = f"""{BOOT}
"$3" -c '
import sys
from tests.e2e.registry import serve_registry
with serve_registry() as address:
    print(address, flush=True)
    sys.stdin.read()'
exit
"""
"""The shell stays process 1, which reaps orphaned processes. Everything ends when its input is closed."""
USE_OVERLAY = r"""
mkdir -p .config/containers
printf '[storage]\ndriver = "overlay"\n' >.config/containers/storage.conf
"""


class PodmanMachine:
    def __init__(self, user, pid, registry):
        self.user, self.registry = user, registry
        self.data_dir = user.home / ".podium"
        namespaces = {"net": "net", "mount": "mnt", "pid": "pid_for_children"}
        self.enter = ["nsenter", *(f"--{option}=/proc/{pid}/ns/{name}" for option, name in namespaces.items())]
        """Runs the command that follows on the machine, as root."""

    def run(self, script, stdin=None, timeout=240):
        """Run a shell script as the user, and return its output."""
        user = self.user
        podium = f'podium() {{ {shlex.quote(user.python)} -m orchestrator.cli.main "$@"; }}; cd\n'
        environment = user.environment | {"XDG_RUNTIME_DIR": f"/run/user/{UID}"}
        return run_command([*self.enter, *user.switch, "sh", "-ec", podium + script], environment, timeout, stdin)

    def cut_power(self):
        """Kill all processes of the user, and clear the directories that a boot clears."""
        script = f"""
        while PIDS=$(ps -o pid= -U {UID}); do kill -KILL $PIDS || true; sleep 0.1; done
        rm -rf /run/user/{UID}/* /dev/shm/*
        """
        run_command([*self.enter, "sh", "-ec", script], dict(os.environ), 60, None)

    def apply(self, *objects):
        self.run("podium apply -f -", json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def wait(self, script):
        """Repeat a script until it succeeds with some output."""
        options = {"timeout_seconds": 120, "interval_seconds": 1, "retry_on": (CommandFailed,)}
        return block_until(lambda: self.run(script), description=script, **options)


class PodmanDaemon(Daemon):
    """The daemon of the machine's user."""

    def __init__(self, machine, kubectl, nodes=1):
        super().__init__(machine.data_dir, "docker", kubectl, nodes=nodes)
        self.machine = machine

    def podium(self, *arguments, timeout=240):
        return self.machine.run(shlex.join(["podium", *arguments]), timeout=timeout)

    def kubectl(self, *arguments, stdin=None, timeout=120):
        return run_command([*self.machine.enter, str(self.binary), *arguments], self.environment(), timeout, stdin)

    def environment(self):
        return {**super().environment(), "HOME": str(self.machine.user.home / "kubectl")}


@contextmanager
def start_podman_machine(subordinate_ids="ann:200000:65536"):
    if not all(map(shutil.which, ("podman", "newuidmap"))):
        skip_unavailable("no rootless Podman (Debian: podman uidmap slirp4netns catatonit)")
    with ordinary_user(docker=False) as user:
        command = [
            "unshare",
            "--net",
            "--mount",
            "--pid",
            "--mount-proc",
            "--kill-child",
            "sh",
            "-ec",
            SETUP,
            "machine",
        ]
        command += [user.home, subordinate_ids, sys.executable]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=ROOT) as holder:
            registry = holder.stdout.readline().strip()
            assert registry, "the machine did not start"
            yield PodmanMachine(user, holder.pid, registry)
