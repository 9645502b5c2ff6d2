"""A root file system of Debian unstable. Delete ``.cache/engines`` to install the newest packages."""

import fcntl
import filecmp
import os
import platform
import shlex
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Sequence
from pathlib import Path

CHECKOUT = Path(__file__).parents[2]
CACHE = CHECKOUT / ".cache" / "engines"
ROOT = CACHE / "root"
PACKAGES = (
    *("docker.io", "docker-cli", "containerd", "runc", "podman", "containernetworking-plugins"),
    *("crun", "uidmap", "passt", "catatonit", "aardvark-dns", "dbus-user-session", "passwd"),  # for rootless Podman
    *("docker-registry", "apache2-utils", "busybox-static"),
    *("nftables", "iptables", "iproute2", "procps", "mount", "ca-certificates"),
    *("systemd", "systemd-sysv", "udev", "dbus", "kmod", "initramfs-tools", "linux-image-amd64", "qemu-system-x86"),
    # The Python of the host and its packages run in the root, and need these libraries.
    *("libstdc++6", "libsqlite3-0", "libffi8", "libreadline8t64", "libexpat1", "libncursesw6"),
)
HOST_APT_SETTINGS = ("Acquire::Check-Valid-Until", "Acquire::Check-Date", "Acquire::http::Proxy")
"""mmdebstrap ignores the host's apt configuration, which a host behind a proxy or a mirror needs."""
INITRAMFS_HOOK = """
mkdir -p "$1/etc/initramfs-tools/conf.d"
echo MODULES=list > "$1/etc/initramfs-tools/conf.d/vm"
printf '%s\\n' virtio_pci virtio_blk ext4 > "$1/etc/initramfs-tools/modules"
"""
STORE_DIRECTORY = Path("/var/lib/containerd")
PATH = "/usr/local/bin:/usr/sbin:/usr/bin"
WRITABLE_DIRECTORIES = ("tmp", "root", "var/lib/docker", "var/lib/containerd", "var/lib/containers", "var/lib/cni")


def find_missing_requirement() -> str:
    """A sentence that says why this machine cannot run the tests, or ""."""
    if os.geteuid() == 0 and platform.machine() == "x86_64" and shutil.which("mmdebstrap"):
        return ""
    return "These tests need root on an x86-64 machine with mmdebstrap (Debian: mmdebstrap)."


def ensure_root() -> None:
    """Other steps may use the root meanwhile, so a file that is up to date stays untouched."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        install_packages()
        install_interpreter()


def install_interpreter() -> None:
    """Copy the links that lead from the virtual environment to Python, such as one in ``/usr/local/bin``."""
    link, interpreter = Path(sys.executable), Path(sys.executable).resolve()
    copy = ROOT / interpreter.relative_to("/")
    if sys.base_prefix == "/usr" and not (copy.exists() and filecmp.cmp(interpreter, copy)):
        shutil.copy2(interpreter, copy)
    while link.is_symlink():
        link_in_root = ROOT / link.relative_to("/")
        is_current = link_in_root.is_symlink() and link_in_root.readlink() == interpreter
        if not is_current and not any(map(link.is_relative_to, list_shared_paths())):
            link_in_root.parent.mkdir(parents=True, exist_ok=True)
            link_in_root.unlink(missing_ok=True)
            link_in_root.symlink_to(interpreter)
        link = link.parent / link.readlink()


def install_packages() -> None:
    """Install the packages, unless a complete installation of the same packages exists."""
    stamp, package_list = CACHE / "packages", ",".join(PACKAGES)
    if stamp.exists() and stamp.read_text() == package_list:
        return
    stamp.unlink(missing_ok=True)
    subprocess.run(["rm", "-rf", "--one-file-system", ROOT], check=True)
    apt_settings = CACHE / "apt.conf"
    apt_settings.write_bytes(subprocess.check_output(["apt-config", "dump", "--no-empty", *HOST_APT_SETTINGS]))
    command = ["mmdebstrap", "--mode=root", "--variant=essential", f"--include={package_list}"]
    command += [f"--aptopt={apt_settings}", f"--setup-hook={INITRAMFS_HOOK}", "--dpkgopt=force-unsafe-io"]
    command += [f"--dpkgopt=path-exclude=/usr/share/{name}/*" for name in ("doc", "locale", "man")]
    subprocess.run([*command, "unstable", ROOT, "http://deb.debian.org/debian"], check=True)
    stamp.write_text(package_list)


def list_shared_paths() -> list[Path]:
    """The host's directories that appear at the same paths in the root: the checkout, and Python with its packages."""
    python = sysconfig.get_path("stdlib") if sys.base_prefix == "/usr" else sys.base_prefix
    paths = {CHECKOUT, Path(sys.prefix), Path(python)}
    return sorted(path for path in paths if paths.isdisjoint(path.parents))


def build_root_command(command: Sequence[str], scratch: Path, *, own_network: bool) -> list[str]:
    """The command line that runs ``command`` in the root, in the directory of the checkout.

    The directories in which engines and tests store data are below ``scratch``. The command has its own PID namespace,
    so every process that it starts ends with it.
    """
    steps = [
        ["mount", "--bind", ROOT, ROOT],
        ["mount", "-t", "proc", "proc", ROOT / "proc"],
        ["mount", "-t", "sysfs", "sysfs", ROOT / "sys"],
        ["mount", "-t", "tmpfs", "tmpfs", ROOT / "run"],
        *(["mount", "--rbind", f"/{name}", ROOT / name] for name in ("dev", "sys/fs/cgroup")),
    ]
    binds = [(scratch / name, ROOT / name) for name in WRITABLE_DIRECTORIES]
    binds += [(path, ROOT / path.relative_to("/")) for path in list_shared_paths()]
    for source, target in binds:
        steps += [["mkdir", "-p", source, target], ["mount", "--bind", source, target]]
    steps += [["chmod", "1777", ROOT / "tmp"], ["cd", ROOT], ["pivot_root", ".", "mnt"], ["cd", CHECKOUT]]
    steps += [["umount", "--lazy", "/mnt"], ["mount", "--make-rshared", "/"]]
    steps.append(["env", f"PATH={PATH}", "HOME=/root", "TMPDIR=/tmp", f"PYTHONPATH={CHECKOUT}", *command])
    # The final exit keeps the shell as process 1, which reaps orphaned processes.
    script = "\n".join([*(shlex.join(map(str, step)) for step in steps), "exit"])
    namespaces = ["--mount", "--pid", "--uts", "--ipc", *(["--net"] if own_network else [])]
    return ["unshare", *namespaces, "--kill-child", "sh", "-ec", script]
