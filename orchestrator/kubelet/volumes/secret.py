"""Keeps the volumes that hold Secrets, tokens and private keys off the disk. Blocking: call it in a thread."""

import os
import shutil
import socket
import struct
from pathlib import Path

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.memory import is_in_memory, link_memory_volume, mount_memory_volume, unmount_all_below

SECRET_SOURCES = ("secret", "serviceAccountToken", "podCertificate")
LOGIND_STATE = Path("/run/systemd/seats")
LINGERING_USERS = Path("/var/lib/systemd/linger")
FIRST_REGULAR_USER = 1000
NO_LINGER = "systemd deletes this user's files in memory at logout; run `loginctl enable-linger`"
OLD_KERNEL = "before Linux 6.3, untrusted process pods cannot read volumes in memory; use a newer kernel or containers"
SEPARATE_ENGINE = "the container engine does not see the daemon's memory; run the daemon beside the engine"


def holds_secrets(volume: Object, kinds: tuple[str, ...] = SECRET_SOURCES) -> bool:
    sources = (volume.get("projected") or {}).get("sources") or ()
    return "secret" in volume or any(kind in source for source in sources for kind in kinds)


def create_secret_volume(folder: Path, size_bytes: int) -> str:
    """Create the directory of a volume in memory. If that is impossible, returns the reason and its remedy.

    A volume that has files on the disk stays there, because running containers use that directory.
    """
    if is_in_memory(folder) or _has_files(folder) or mount_memory_volume(folder, size_bytes, 0o755):
        return ""
    if not _does_memory_survive_logout():
        return NO_LINGER
    try:
        link_memory_volume(folder, 0o755)
    except OSError as error:
        return f"no directory in memory can be created ({error}); make it writable for this user"
    return ""


def refuse_secret_on_disk(volume: Object, folder: Path, obstacle: str) -> None:
    """Raise ``RuntimeFailure`` unless running containers already use the volume.

    Tokens and pod certificates may be on the disk, because the keys that sign them are there too.
    """
    if holds_secrets(volume, ("secret",)) and not _has_files(folder):
        raise RuntimeFailure("FailedMount", f"with encryptionKeys, a Secret must stay in memory, but {obstacle}")


def _has_files(folder: Path) -> bool:
    return folder.is_dir() and any(folder.iterdir())


def remove_secret_volume(folder: Path) -> None:
    if folder.is_symlink():
        shutil.rmtree(folder.readlink(), ignore_errors=True)
        folder.unlink()
    elif folder.exists():
        unmount_all_below(folder)
        shutil.rmtree(folder)


def _does_memory_survive_logout() -> bool:
    """systemd-logind deletes a regular user's files in memory at the last logout, unless the user lingers."""
    import pwd

    if os.geteuid() < FIRST_REGULAR_USER or not LOGIND_STATE.exists():
        return True
    try:
        return (LINGERING_USERS / pwd.getpwuid(os.geteuid()).pw_name).exists()
    except KeyError:
        return True  # A user without an account cannot log in.


def can_engine_see_mounts(engine_socket: Path) -> bool:
    """Whether the container engine at a socket sees what this process mounts. If not, it would find empty volumes.

    Raises ``OSError`` if the engine does not answer.
    """
    if not hasattr(socket, "SO_PEERCRED"):
        return False
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(5.0)
        connection.connect(str(engine_socket))
        engine_pid, _, _ = struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    if engine_pid == 0:
        return False  # This process is in a container, and the engine is outside of it.
    try:
        return any(os.path.samefile("/proc/self/ns/mnt", f"/proc/{pid}/ns/mnt") for pid in (engine_pid, 1))
    except OSError:
        return True  # Only root may look at these processes, and an ordinary user mounts nothing.
