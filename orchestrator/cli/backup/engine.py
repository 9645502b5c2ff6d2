"""Lets the container engine do what an ordinary user may not do with the files of other users in volumes."""

import asyncio
import json
import os
import shutil
import sys
from collections.abc import Callable, Coroutine, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.cli.backup.attributes import FileAttributes, IdMaps, read_id_maps
from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.backup.packing import CHUNK_BYTES
from orchestrator.cluster.nodes.engines import check_docker
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.daemon.datadir import BACKUP_SCRATCH
from orchestrator.kubelet.runtime.docker.cleanup import remove_containers
from orchestrator.kubelet.runtime.docker.engine import DockerEngine, disconnect
from orchestrator.kubelet.runtime.docker.podman import start_podman
from orchestrator.kubelet.runtime.docker.tool import SYSTEM_DIRECTORIES, bind_mount, locate_python, run_tool
from orchestrator.kubelet.runtime.errors import RuntimeFailure

PROGRAM_MODULES = ("engine_program", "attributes", "errors", "packing")
"""They are mounted one by one. Without ``__init__.py``, their packages import nothing else."""
PROGRAM_ROOT = "/podium-program"
START_PROGRAM = f"""
import sys
sys.path.append("{PROGRAM_ROOT}")
from orchestrator.cli.backup.engine_program import main
main(sys.argv[1])
"""


class VolumeEngine:
    """Podman or Docker on this machine. Each method runs one container, and raises ``BackupError``."""

    def __init__(self, *, is_podman: bool) -> None:
        self.is_podman = is_podman

    @contextmanager
    def read_volumes(self, volumes: Mapping[str, Path], data_dir: Path) -> Iterator[tuple[IdMaps, Iterator[bytes]]]:
        """Yield the engine's maps, and members of an archive whose owners have the IDs that containers see."""
        directories = {name: str(path.resolve()) for name, path in volumes.items()}
        with self._create_scratch(data_dir) as scratch, ThreadPoolExecutor(1) as thread:
            os.mkfifo(pipe := scratch / "pipe", 0o600)
            with open(pipe, "rb", opener=lambda path, flags: os.open(path, flags | os.O_NONBLOCK)) as reader:
                os.set_blocking(reader.fileno(), True)
                writer = os.open(pipe, os.O_WRONLY)  # The pipe ends with the container, even if that never starts.
                request = {"volumes": directories, "pipe": str(pipe)}
                mounts = [bind_mount(path) for path in set(directories.values())]
                program = thread.submit(self._run_program, scratch, request, mounts)
                program.add_done_callback(lambda _: os.close(writer))

                def read_members() -> Iterator[bytes]:
                    yield from iter(partial(reader.read, CHUNK_BYTES), b"")
                    program.result()

                if not (first_line := reader.readline()):
                    program.result()
                yield msgspec.json.decode(first_line, type=IdMaps), read_members()

    def apply_attributes(self, root: Path, entries: Sequence[FileAttributes], author: tuple[int, int] | None) -> None:
        """With the ``author`` of the archive, the owners are IDs of a machine. Otherwise they are IDs in containers."""
        root = root.resolve()
        with self._create_scratch(root.parent) as scratch:
            request = {"root": str(root), "entries": entries, "author": author}
            self._run_program(scratch, request, [bind_mount(str(root), read_only=False)])

    def move(self, path: Path, target: Path, data_dir: Path) -> None:
        """Move ``path`` into the directory ``target``. Both are in ``data_dir``, or on a disk that it links to."""
        path, target, data_dir = path.parent.resolve() / path.name, target.resolve(), data_dir.resolve()
        # ``mv`` would copy between two mounts of the same disk.
        outside = {folder for folder in (path.parent, target) if not folder.is_relative_to(data_dir)}
        mounts = [bind_mount(str(folder), read_only=False) for folder in outside if folder.parent not in outside]
        self._run_command(["/bin/sh", "-c", 'mv -- "$@" 2>&1', "mv", str(path), str(target)], data_dir, mounts)

    def remove_tree(self, folder: Path) -> None:
        folder = folder.resolve()
        self._run_command(["/bin/sh", "-c", 'rm -rf -- "$1" 2>&1', "rm", str(folder)], folder.parent, [])

    def _run_program(self, scratch: Path, request: dict[str, Any], mounts: list[dict[str, Any]]) -> None:
        python, prefix, paths = locate_python()
        request_file = scratch / "request.json"
        request_file.write_text(json.dumps(request | {"callerMaps": read_id_maps()}))
        mounts = [*mounts, *(bind_mount(path) for path in paths if path not in SYSTEM_DIRECTORIES)]
        for name in PROGRAM_MODULES:
            target = f"{PROGRAM_ROOT}/orchestrator/cli/backup/{name}.py"
            mounts.append(bind_mount(str(Path(__file__).with_name(f"{name}.py"))) | {"Target": target})
        interpreter = ["/usr/bin/env", f"LD_LIBRARY_PATH={prefix}/lib", python, "-I", "-S", "-B", "-X", "utf8"]
        output = self._run_command([*interpreter, "-c", START_PROGRAM, str(request_file)], scratch, mounts)
        print(output, end="", file=sys.stderr)

    def _run_command(self, command: list[str], folder: Path, mounts: list[dict[str, Any]]) -> str:
        """Run ``command`` with the writable ``folder``, and return its output."""

        async def run_container(engine: DockerEngine) -> str:
            docker = engine.connect()
            try:
                result = await run_tool(docker, command, folder=folder, host={"Mounts": mounts})
            finally:
                await disconnect(docker)
            output = result.output.decode(errors="replace")
            if result.code:
                raise BackupError(output.strip().rpartition("\n")[2] or f"a container ended with code {result.code}")
            return output

        return self._call_engine(run_container)

    def _call_engine[T](self, call: Callable[[DockerEngine], Coroutine[Any, Any, T]]) -> T:
        if not self.is_podman and (problem := check_docker()):
            raise BackupError(problem.reason)
        try:
            return asyncio.run(call(DockerEngine(start_podman() if self.is_podman else None)))
        except RuntimeFailure as failure:
            raise BackupError(failure.message) from failure

    @contextmanager
    def _create_scratch(self, data_dir: Path) -> Iterator[Path]:
        """A directory that the engine sees, which can have its own ``/tmp``. The caller has locked ``data_dir``."""
        scratch = data_dir.resolve() / BACKUP_SCRATCH
        if scratch.exists():  # A command was killed, as a scheduled backup is by ``podium down``.
            self._call_engine(lambda engine: remove_containers(engine, compute_owner_hash(scratch), scratch))
            shutil.rmtree(scratch, ignore_errors=True)
        scratch.mkdir(0o700)
        try:
            yield scratch
        finally:
            shutil.rmtree(scratch, ignore_errors=True)
