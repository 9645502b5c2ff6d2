"""``podium cp``: copy files and directories to or from a container, whose image must have ``tar``."""

import argparse
import asyncio
import os
import posixpath
import tarfile
from functools import partial
from io import BytesIO
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, NamedTuple

from orchestrator.cli.errors import CommandError, print_error
from orchestrator.cli.remote import pods as of_pods
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.verb.containers.exec import stream_program_io


class RemotePath(NamedTuple):
    """A path in a pod."""

    namespace: str
    pod: str
    path: str


class ContainerExecutor(NamedTuple):
    """Runs commands in one container."""

    session: CommandSession
    path: str
    container: str

    def run(self, command: list[str], source: IO[bytes] | None = None, sink: IO[bytes] | None = None) -> str | None:
        """Run ``command`` in the container. Returns None if it succeeds, else its error message."""
        query = [*(("command", argument) for argument in command), ("container", self.container), ("stdout", "true")]
        query += [("stderr", "true"), *([("stdin", "true")] if source is not None else [])]
        # Collects stderr, and stdout too if there is no sink: container engines report failures on either.
        messages = BytesIO()
        code = asyncio.run(stream_program_io(self.session, self.path, query, source, sink or messages, messages))
        return (
            None
            if code == 0
            else messages.getvalue().decode(errors="replace").strip() or f"{command[0]} ended with {code}"
        )


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("source", help="a file or directory: notes.txt · web-1:/var/log")
    parser.add_argument("target", help="web-1:/tmp/notes.txt · logs · NAMESPACE/POD:PATH")
    of_pods.add_container_argument(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    source, target = parse_remote_path(options.source), parse_remote_path(options.target)
    if (source is None) is (target is None) or not (options.source and options.target):
        raise CommandError("expected one path of a pod, such as web-1:/tmp, and one of this machine", code=2)
    with CommandSession.from_options(options) as session:
        remote_path = source or target
        assert remote_path is not None
        pods = session.find_resource("pods")
        pod = session.get(pods, remote_path.pod, remote_path.namespace or None)
        path = pods.build_path(pod["metadata"]["namespace"], remote_path.pod, "exec")
        executor = ContainerExecutor(session, path, of_pods.select_container(pod, options.container))
        with TemporaryFile() as archive:
            if source is None:
                upload_to_container(executor, Path(options.source), remote_path.path, archive)
            else:
                download_from_container(executor, remote_path.path, Path(options.target), archive)
    return 0


def parse_remote_path(text: str) -> RemotePath | None:
    """Parses ``POD:PATH``; None for a local path. A local path with a colon must begin with ``./`` or ``/``."""
    head, colon, path = text.partition(":")
    if not colon or head.startswith((".", "/")):
        return None
    namespace, _, pod = head.rpartition("/")
    if not pod or not path:
        raise CommandError(f"expected POD:PATH, found {text!r}", code=2)
    return RemotePath(namespace, pod, path)


def upload_to_container(executor: ContainerExecutor, source: Path, target: str, archive: IO[bytes]) -> None:
    folder, name = posixpath.split(target.rstrip("/") or "/")
    if target.endswith("/") or executor.run(["test", "-d", target]) is None:
        folder, name = target, source.resolve().name
    try:
        with tarfile.open(fileobj=archive, mode="w") as packed:
            packed.add(source, name)
    except OSError as error:
        raise CommandError(f"cannot read {error.filename or source}: {error.strerror}") from error
    archive.seek(0)
    if failure := executor.run(["tar", "-xmf", "-", "-C", folder or "."], source=archive):
        raise CommandError(f"cannot write {target}: {failure}")


def download_from_container(executor: ContainerExecutor, source: str, target: Path, archive: IO[bytes]) -> None:
    folder, name = posixpath.split(posixpath.normpath(source))
    name = name or "."
    if failure := executor.run(["tar", "-cf", "-", "-C", folder or ".", name], sink=archive):
        raise CommandError(f"cannot read {source}: {failure}")
    if not archive.tell():
        raise CommandError(f"cannot read {source}: tar printed nothing; a simulated container has no files")
    archive.seek(0)
    destination = target / name if target.is_dir() else target
    try:
        destination.parent.mkdir(parents=True, exist_ok=True)
        with tarfile.open(fileobj=archive) as packed:
            packed.extractall(
                destination.parent,
                [rename_tar_member(member, name, destination.name) for member in packed],
                filter=partial(filter_tar_member, destination),
            )
    except (OSError, tarfile.TarError) as error:
        raise CommandError(f"cannot write {destination}: {error}") from error


def filter_tar_member(destination: Path, member: tarfile.TarInfo, folder: str | Path) -> tarfile.TarInfo | None:
    """Skip devices, pipes, and links that lead out of ``destination``. Raises ``FilterError`` for a path outside."""
    root, path = Path(os.path.realpath(destination)), Path(folder, member.name)
    if member.issym() or member.islnk():
        target = Path(path.parent if member.issym() else folder, member.linkname)
        if os.path.isabs(member.linkname) or not Path(os.path.realpath(target)).is_relative_to(root):
            print_error(f"warning: skipping the link {str(path)!r} to {member.linkname!r}, which is outside the copy")
            return None
    elif not (member.isfile() or member.isdir()):
        print_error(f"warning: skipping {str(path)!r}, which is not a regular file")
        return None
    if not Path(os.path.realpath(path)).is_relative_to(root):
        raise tarfile.OutsideDestinationError(member, str(path))
    return tarfile.data_filter(member, str(folder))


def rename_tar_member(member: tarfile.TarInfo, before: str, after: str) -> tarfile.TarInfo:
    """The tar entry with the prefix ``before`` replaced by ``after``, in its name and in a hard link's target."""
    linked = after + member.linkname.removeprefix(before) if member.islnk() else member.linkname
    return member.replace(name=after + member.name.removeprefix(before), linkname=linked, deep=False)
