"""Boots the root file system in QEMU's software emulation, with systemd and cgroup v2.

``python -m tests.engines.vm`` keeps a machine running until Ctrl-C. ``make test-vm`` then uses that machine instead of
booting a new machine. The console's output is in ``.cache/engines/vm/console.log``.
"""

import base64
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from orchestrator.cluster.host.ports import find_free_port
from tests.engines.root import CACHE, CHECKOUT, ROOT, build_root_command, ensure_root, list_shared_paths
from tests.support.polling import block_until

DIRECTORY = CACHE / "vm"
CONSOLE, SHELL_SOCKET, PORT_FILE, DISK = (DIRECTORY / name for name in ("console.log", "shell", "port", "disk"))
GUEST_API_PORT = 6443
TIMEOUT_SECONDS = 900
"""The limit for a boot or a command on an idle host. Emulation is about fifty times slower than the host."""
READY_MESSAGE = "The test shell is ready."
GUEST_FILES = {
    # Each request on the second serial port is a script in base64. Each response is its status and its output.
    "usr/local/bin/test-shell": f"""
        ip link set eth0 up; ip address add 10.0.2.15/24 dev eth0; ip route add default via 10.0.2.2
        exec <>/dev/ttyS1 >&0
        stty raw -echo
        echo "{READY_MESSAGE}" >/dev/console
        while read -r script; do
            sh -ec "$(echo "$script" | base64 -d)" </dev/null >/run/test-output 2>&1
            echo "$? $(base64 -w0 /run/test-output)"
        done
    """,
    "etc/systemd/system/test-shell.service": """
        [Unit]
        After=docker.service containerd.service
        [Service]
        ExecStart=/bin/sh /usr/local/bin/test-shell
    """,
    # SystemdCgroup is what Kubernetes' setup guide prescribes. Docker selects the systemd driver by itself.
    "etc/containerd/config.toml": """
        version = 3
        [plugins."io.containerd.cri.v1.runtime".cni]
        bin_dirs = ["/usr/lib/cni"]
        [plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc]
        runtime_type = "io.containerd.runc.v2"
        options = {SystemdCgroup = true}
    """,
    "etc/hostname": "vm",
    "etc/hosts": "127.0.0.1 localhost vm",
    "etc/resolv.conf": "",
}
UNUSED_UNITS = (
    *("docker-registry.service", "podman.service", "podman-restart.service", "podman-auto-update.service"),
    *("getty.target", "timers.target", "ldconfig.service", "systemd-firstboot.service", "e2scrub_reap.service"),
    *("systemd-udev-trigger.service", "systemd-hwdb-update.service", "systemd-journal-catalog-update.service"),
)


class VirtualMachine:
    """The running machine. ``api_port`` is the host's port that leads to the guest's ``GUEST_API_PORT``."""

    def __init__(self) -> None:
        self.api_port = int(PORT_FILE.read_text())

    def run(self, script: str) -> str:
        """Run a shell script as root, and return its output. The script must succeed."""
        with connect_to_shell() as connection, connection.makefile("rb") as responses:
            connection.sendall(base64.b64encode(script.encode()) + b"\n")
            status, _, encoded_output = responses.readline().partition(b" ")
        output = base64.b64decode(encoded_output).decode(errors="replace")
        assert status == b"0", f"{script} ended with {status.decode()}: {output}"
        return output

    def reboot(self) -> None:
        boot_count = count_boots()
        self.run("systemd-run --on-active=1 --timer-property=AccuracySec=1 systemctl reboot")
        wait_for_guest("the reboot", lambda: count_boots() > boot_count)


def scale_timeout() -> float:
    """``TIMEOUT_SECONDS``, extended by the factor by which the host's other processes slow down the guest."""
    return TIMEOUT_SECONDS * max(1, max(os.getloadavg()) / len(os.sched_getaffinity(0)))


def wait_for_guest(description, condition, retry_on=()):
    return block_until(
        condition, timeout_seconds=scale_timeout(), interval_seconds=3, description=description, retry_on=retry_on
    )


def connect_to_shell() -> socket.socket:
    connection = socket.socket(socket.AF_UNIX)
    connection.settimeout(scale_timeout())
    try:
        with contextlib.chdir(DIRECTORY):  # The absolute path may be too long for a socket address.
            connection.connect(SHELL_SOCKET.name)
    except OSError:
        connection.close()
        raise
    return connection


def is_running() -> bool:
    try:
        connect_to_shell().close()
    except OSError:
        return False
    return True


def count_boots() -> int:
    return CONSOLE.read_text(errors="replace").count(READY_MESSAGE)


def create_disk() -> None:
    for name, text in GUEST_FILES.items():
        (ROOT / name).write_text("".join(f"{line.strip()}\n" for line in text.strip().splitlines()))
    subprocess.run(["mke2fs", "-q", "-t", "ext4", "-d", ROOT, DISK, "8G"], check=True)


def build_qemu_command(api_port: int) -> list[str]:
    """The guest can read the shared paths, and can reach neither the host's network nor the internet."""
    kernel_options = ["root=/dev/vda", "rw", "console=ttyS0", "quiet", "net.ifnames=0", "mitigations=off"]
    kernel_options += [
        "no_timer_check",
        "fsck.mode=skip",
        "systemd.wants=test-shell.service",
        f"systemd.setenv=PYTHONPATH={CHECKOUT}",
    ]
    kernel_options += [f"systemd.default_timeout_start_sec={TIMEOUT_SECONDS}", "systemd.show_status=true"]
    kernel_options += ["modules_load=virtio_net,virtio_rng", "cryptomgr.notests"]
    kernel_options += [f"systemd.mask={unit}" for unit in UNUSED_UNITS]
    command = ["qemu-system-x86_64", "-accel", "tcg", "-cpu", "Westmere", "-smp", "1", "-m", "2G", "-nodefaults"]
    # The guest's clock follows its instructions, so a slow or busy host does not cause timeouts in the guest.
    command += ["-icount", "shift=0", "-rtc", "clock=vm"]
    for index, path in enumerate(list_shared_paths()):
        command += ["-virtfs", f"local,path={path},mount_tag=share{index},security_model=none,readonly=on"]
        kernel_options.append(f"systemd.mount-extra=share{index}:{path}:9p:ro,trans=virtio,cache=loose,msize=512000")
    command += ["-kernel", "/vmlinuz", "-initrd", "/initrd.img", "-append", " ".join(kernel_options)]
    command += ["-drive", f"file={DISK},format=raw,if=virtio,cache=unsafe", "-device", "virtio-rng-pci"]
    command += ["-netdev", f"user,id=net,restrict=on,hostfwd=tcp:127.0.0.1:{api_port}-:{GUEST_API_PORT}"]
    command += ["-device", "virtio-net-pci,netdev=net,romfile=", "-display", "none"]
    command += ["-serial", f"file:{CONSOLE}", "-serial", f"unix:{SHELL_SOCKET.name},server=on,wait=off"]
    return ["env", f"--chdir={DIRECTORY}", *command]


@contextlib.contextmanager
def boot_machine() -> Iterator[VirtualMachine]:
    """Boot a machine with a new disk."""
    ensure_root()
    shutil.rmtree(DIRECTORY, ignore_errors=True)
    DIRECTORY.mkdir()
    CONSOLE.touch()
    api_port = find_free_port()
    PORT_FILE.write_text(str(api_port))
    # The guest cannot write bytecode, and would compile every module at each start.
    subprocess.run([sys.executable, "-m", "compileall", "-q", "actors", "orchestrator"], cwd=CHECKOUT, check=True)
    with tempfile.TemporaryDirectory(dir=CACHE) as scratch, contextlib.ExitStack() as cleanup:
        command = build_root_command(build_qemu_command(api_port), Path(scratch), own_network=False)
        cleanup.callback(DISK.unlink, missing_ok=True)
        create_disk()
        qemu = cleanup.enter_context(subprocess.Popen(command, stdin=subprocess.DEVNULL))
        cleanup.callback(qemu.kill)
        wait_for_guest("the boot", lambda: count_boots() or qemu.poll() is not None)
        assert qemu.poll() is None, f"QEMU ended with {qemu.returncode}"
        yield VirtualMachine()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.suppress(KeyboardInterrupt), boot_machine():
        print("The machine is running. Press Ctrl-C to stop it.", flush=True)
        signal.pause()
