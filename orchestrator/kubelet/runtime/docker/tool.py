"""Runs programs of the engine's machine as root, in a short-lived container that borrows its ``/usr`` and libraries.

The daemon may be an ordinary user, and the engine may be on another machine than the processes that the daemon sees.
"""

import asyncio
import os
import shutil
import signal
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.kubelet.runtime.docker.engine import translate_engine_errors, wait_for_exit
from orchestrator.kubelet.runtime.docker.images import create_pause_container
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE
from orchestrator.kubelet.runtime.docker.specification import OWNER_LABEL
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ExecResult

if TYPE_CHECKING:
    import aiodocker

SYSTEM_DIRECTORIES = ("/bin", "/lib", "/lib32", "/lib64", "/usr", "/nix", "/gnu")
"""The directories of a machine that its programs need; no distribution has all of them."""
TOOL_SECONDS = 60.0
"""The timeout of a tool, unless the tool works on a folder, which can have any number of files."""
NO_SETTINGS: Mapping[str, Any] = {}
HOST_PID_CONFIG: Mapping[str, Any] = {"PidMode": "host"}
"""The ``HostConfig`` for tool containers that must see the machine's processes. Rootless Docker 20.10 cannot start such
containers."""
KILL_SCRIPT = 'grep -q "$1" "/proc/$2/cgroup" && { kill -s KILL -- "-$2" || kill -s KILL "$2"; }'
"""Kills process $2 and its group if the process is in container $1."""
KILL_INSIDE_SCRIPT = 'kill -s KILL -- "-$1" || kill -s KILL "$1"'
CREATE_DIRECTORY_SCRIPT = 'umask "$3"; mkdir -p -m "$2" "$1"'
CREATE_FILE_SCRIPT = 'umask "$3"; [ -e "$1" ] || touch "$1"; [ -f "$1" ]'
OWNERS_SCRIPT = """
exec 2>&1; cd "$1"; group=$2 permissions=$3
if [ -n "$4" ] && [ -n "$(find . -prune -group "$group" -perm "-ug+${permissions}x,g+s")" ]; then exit 0; fi
shift 4
while [ $# != 0 ]; do chown -h "$1:0" "./$2"; shift 2; done
[ -n "$group" ] || exit 0
chgrp -hR "$group" .; chmod -R "ug+$permissions" .; find . -type d -exec chmod ug+x,g+s {} +
"""
"""Below $1, sets owners from pairs of user and path, then group $2 with permissions $3. It follows no links.
With $4, a volume stays as it is if its root fits. Only a container sees the IDs that a rootless engine maps."""


async def run_tool(
    docker: aiodocker.Docker, command: list[str], *, folder: Path | None = None, host: Mapping[str, Any] = NO_SETTINGS
) -> ExecResult:
    """Run ``command`` to its end. ``folder`` is its only writable directory.

    ``host`` are further settings of the engine's ``HostConfig``. Raises ``RuntimeFailure``.
    """
    mounts = [bind_mount(path) for path in SYSTEM_DIRECTORIES if os.path.exists(path)]  # noqa: ASYNC240
    if folder is not None:
        mounts.append(bind_mount(str(folder), read_only=False))
    settings = {
        "NetworkMode": "none",
        "UsernsMode": "host",
        "SecurityOpt": ["apparmor=unconfined", "label=disable"],
        "LogConfig": {"Type": "json-file"},
        **host,
        "Mounts": [*mounts, *host.get("Mounts", ())],
    }
    spec: dict[str, Any] = {"Image": PAUSE_IMAGE, "Entrypoint": command[:1], "Cmd": command[1:], "HostConfig": settings}
    # Otherwise two tools could leave the network "none" at once, which can deadlock Docker: see ``Engine``.
    spec["NetworkDisabled"] = True
    if folder is not None:  # If this process is killed, the cleanup of the data directory finds the container.
        spec["Labels"] = {OWNER_LABEL: f"{folder.resolve()}/"}  # noqa: ASYNC240
    with translate_engine_errors("ToolFailed"):
        async with asyncio.timeout(TOOL_SECONDS if folder is None else None):
            container = await create_pause_container(docker, spec)
            try:
                await container.start()
                code = await wait_for_exit(container)
                return ExecResult(code, "".join(await container.log(stdout=True)).encode())
            finally:
                await container.delete(force=True)


def locate_python() -> tuple[str, str, list[str]]:
    """This process's interpreter, its prefix, and the paths that a container must mount to run that interpreter."""
    python, prefix = os.path.realpath(sys.executable), os.path.realpath(sys.base_prefix)
    paths = [path for path in SYSTEM_DIRECTORIES if os.path.exists(path)]
    paths += [path for path in (prefix, python) if not any(map(Path(path).is_relative_to, paths))]
    return python, prefix, paths


def bind_mount(path: str, *, read_only: bool = True) -> dict[str, Any]:
    return {"Type": "bind", "Source": path, "Target": path, "ReadOnly": read_only}


async def kill_exec_process(docker: aiodocker.Docker, container_id: str, pid: int) -> None:
    """Kill a program that was started by exec, and what it started. ``pid`` is its number on the engine's machine."""
    if await asyncio.to_thread(_try_kill_locally, container_id, pid):
        return
    if inner_pid := await asyncio.to_thread(_pid_in_container, container_id, pid):
        joined = {"PidMode": f"container:{container_id}"}
        await run_tool(docker, ["/bin/sh", "-c", KILL_INSIDE_SCRIPT, "kill", inner_pid], host=joined)
    else:
        await run_tool(docker, ["/bin/sh", "-c", KILL_SCRIPT, "kill", container_id, str(pid)], host=HOST_PID_CONFIG)


def _pid_in_container(container_id: str, pid: int) -> str:
    """The pid of an exec process inside its container's PID namespace; "" if the engine runs on another machine.

    Rootless containers may have no control groups, so the container is recognized by its id in the arguments of the
    process's parent, the container's shim.
    """
    try:
        lines = Path(f"/proc/{pid}/status").read_text().splitlines()
        status = {name: value.split() for name, _, value in (line.partition(":") for line in lines)}
        parent = Path(f"/proc/{status['PPid'][0]}/cmdline").read_bytes()
        return status["NSpid"][-1] if container_id.encode() in parent.split(b"\0") else ""
    except OSError, KeyError:
        return ""


def is_local_container_process(container_id: str, pid: int) -> bool:
    """Whether ``pid``, as the engine reported it, is a process on this machine that belongs to the container."""
    try:
        return container_id in Path(f"/proc/{pid}/cgroup").read_text()
    except OSError:
        return False


def _try_kill_locally(container_id: str, pid: int) -> bool:
    """Kill the process directly, if this is the engine's machine and the kernel permits it."""
    try:
        if not is_local_container_process(container_id, pid):
            return False
        os.killpg(pid, signal.SIGKILL)
    except OSError:
        return False
    return True


async def remove_tree(docker: aiodocker.Docker, folder: Path) -> None:
    """Delete a directory with the files that containers created in it as root. Raises ``RuntimeFailure``."""
    if await asyncio.to_thread(try_remove_locally, folder):
        return
    result = await run_tool(docker, ["/bin/rm", "-rf", "--", str(folder)], folder=folder.parent)
    if not await asyncio.to_thread(try_remove_locally, folder):
        raise RuntimeFailure("RemoveFailed", f"{folder} could not be deleted: rm ended with {result.code}")


async def set_owners(
    docker: aiodocker.Docker,
    folder: Path,
    owners: Mapping[str, int],
    group: int | None,
    *,
    read_only: bool,
    on_mismatch: bool,
) -> None:
    """Give the paths in ``owners`` to their users, and the whole volume to ``group``. Raises ``RuntimeFailure``."""
    folder = await asyncio.to_thread(folder.resolve)
    arguments = [str(folder), "" if group is None else str(group), "r" if read_only else "rw", "yes" * on_mismatch]
    arguments += [word for path, user in owners.items() for word in (str(user), path)]
    result = await run_tool(docker, ["/bin/sh", "-ec", OWNERS_SCRIPT, "owners", *arguments], folder=folder)
    if result.code:
        error = result.output.decode(errors="replace").partition("\n")[0]
        if error.endswith("Invalid argument"):
            error += "; the user or group is outside the subordinate IDs of the engine"
        raise RuntimeFailure("FailedMount", f"the engine could not set the owners of the files: {error}")


async def create_path(docker: aiodocker.Docker, parent: Path, path: Path, mode: int, *, is_file: bool) -> bool:
    """Create ``path`` with access to ``parent`` alone. False if the engine may not. Raises ``RuntimeFailure``."""
    script = CREATE_FILE_SCRIPT if is_file else CREATE_DIRECTORY_SCRIPT
    arguments = [f"/parent/{path.relative_to(parent)}", f"{mode:o}", f"{~mode & 0o777:03o}"]
    mount = bind_mount(str(parent), read_only=False) | {"Target": "/parent"}
    result = await run_tool(docker, ["/bin/sh", "-c", script, "create", *arguments], host={"Mounts": [mount]})
    if result.code > 1:  # For example, the tool was killed.
        raise RuntimeFailure("FailedMount", f"the creation of {path} ended with code {result.code}")
    return result.code == 0


def try_remove_locally(folder: Path) -> bool:
    """Delete a directory as far as this user may. False if something is left."""
    shutil.rmtree(folder, ignore_errors=True)
    return not folder.exists()
