"""``podium logs --export FILE``: one archive with the objects, Events and logs of a cluster, but no Secrets.

The archive is for a run that has failed, so the export continues after every error and lists the errors in the archive.
"""

import argparse
import io
import math
import os
import shutil
import tarfile
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPException
from pathlib import Path
from typing import IO, Any
from urllib.parse import quote

from orchestrator.cli.container.daemon import DaemonContainer
from orchestrator.cli.container.detection import is_container_cluster
from orchestrator.cli.errors import CommandError, print_error
from orchestrator.cli.remote import access
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.impersonation import list_impersonation_headers
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession, may_list_all_pods
from orchestrator.cli.show import output
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.daemon import datadir, named_clusters
from orchestrator.daemon.log_file import LOG_FILES
from orchestrator.private_files import replace_file
from orchestrator.version import __version__

Object = dict[str, Any]
ROOT = "podium-logs"
OMITTED_RESOURCES = ("secrets", "events.events.k8s.io", "componentstatuses", "endpoints")
"""Secrets must not leave the cluster. The other resources repeat information of the archive, and two are deprecated."""
CONTAINER_STATUSES = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")
UNSUPPORTED_OPTIONS = ("what", "selector", "container", "follow", "previous", "daemon")


class LogArchive:
    """A tar archive that is being written, and the errors that have occurred so far."""

    def __init__(self, tar: tarfile.TarFile) -> None:
        self._tar = tar
        self.file_count = 0
        self.errors: list[str] = []

    def add_text(self, name: str, text: str) -> None:
        self._add_file(name, io.BytesIO(text.encode(errors="replace")))

    def add_stream(self, name: str, stream: IO[bytes]) -> None:
        """Add a stream of unknown length. If it breaks off, the part that has arrived is kept."""
        with tempfile.TemporaryFile() as buffer:
            try:
                shutil.copyfileobj(stream, buffer)
            except (OSError, HTTPException) as error:
                self.errors.append(f"{name} is incomplete: {error}")
            self._add_file(name, buffer)

    @contextmanager
    def record_errors(self, subject: str, kind: type[Exception] = ApiError) -> Iterator[None]:
        try:
            yield
        except kind as error:
            self.errors.append(f"{subject}: {error}")

    def _add_file(self, name: str, file: IO[bytes]) -> None:
        entry = tarfile.TarInfo(f"{ROOT}/{name}")
        entry.size, entry.mtime, entry.mode = file.seek(0, os.SEEK_END), int(time.time()), 0o600
        file.seek(0)
        self._tar.addfile(entry, file)
        self.file_count += 1


def export_logs(options: argparse.Namespace) -> int:
    if any(getattr(options, name) for name in UNSUPPORTED_OPTIONS):
        raise CommandError("podium logs: --export takes no pod, selector, --follow, --previous or --daemon", code=2)
    if options.data_dir and not options.kubeconfig and not options.context:
        options.kubeconfig = str(datadir.find_admin_kubeconfig(options.data_dir.expanduser()))
    target: Path = options.export
    if target.is_dir() or not target.absolute().parent.is_dir():
        raise CommandError(f"podium logs: expected a file in an existing folder, found {target}", code=2)
    with (
        replace_file(target, draft=target.with_name(f".podium-{os.getpid()}.part"), sync=False) as file,
        tarfile.open(f"{ROOT}.tar.gz", "w:gz", file, compresslevel=6) as tar,
    ):
        archive = fill_archive(LogArchive(tar), options)
    if archive.errors:
        print_error(f"warning: the archive is incomplete ({archive.errors[0]}); its errors.txt lists what is missing")
    print(f"wrote {target} with {archive.file_count} files and no Secrets")
    return 0


def fill_archive(archive: LogArchive, options: argparse.Namespace) -> LogArchive:
    """Raises ``CommandError`` if neither the cluster nor a log of its daemon can be read."""
    with archive.record_errors("the cluster", CommandError), CommandSession.from_options(options) as session:
        version = session.connection.get("/version").get("gitVersion")
        archive.add_text("version.txt", f"podium {__version__}\nserver {version}\n")
        add_objects(archive, session, options)
        session.connection.warnings.clear()  # They concern deprecated resources that the user has not asked for.
    for data_dir in list_daemon_dirs(options):
        if list_impersonation_headers(options):
            archive.errors.append("the daemon's log: an impersonated user cannot read it")
            break
        if is_container_cluster(data_dir):
            with archive.record_errors("the daemon's container", CommandError):
                lines = DaemonContainer.load(data_dir).stream_log()
                archive.add_text(f"daemon/{LOG_FILES[0]}", "".join(f"{line}\n" for line in lines))
        for path in filter(os.path.exists, (data_dir / name for name in LOG_FILES)):
            member = f"{data_dir.name}/" if data_dir.name.startswith("member-") else ""
            with archive.record_errors(str(path), PermissionError), path.open("rb") as file:
                archive.add_stream(f"daemon/{member}{path.name}", file)
    if not archive.file_count:
        raise CommandError(f"podium logs: there is nothing to export from {archive.errors[0]}")
    if archive.errors:
        archive.add_text("errors.txt", "".join(f"{error}\n" for error in archive.errors))
    return archive


def add_objects(archive: LogArchive, session: CommandSession, options: argparse.Namespace) -> None:
    namespace = options.namespace or ""
    if not namespace and not may_list_all_pods(session.connection):
        namespace = session.namespace
        archive.errors.append(f"namespaces other than {namespace}: you may not list the pods of all namespaces")
    for resource in session.discovery.list_resources(fresh=True):
        if not resource.preferred or "list" not in resource.verbs or resource.plural_name in OMITTED_RESOURCES:
            continue
        with archive.record_errors(resource.plural_name):
            objects = session.list(resource, namespace)
            if objects:
                documents = (output.format_yaml(output.strip_managed_fields(obj)) for obj in objects)
                text = "".join(f"---\n{document.rstrip()}\n" for document in documents)
                archive.add_text(f"objects/{quote(resource.plural_name, safe='')}.yaml", text)
            if resource.plural_name == "events":
                archive.add_text("events.txt", "".join(sorted(map(format_event, objects))))
            for pod in objects if resource.plural_name == "pods" else ():
                add_pod_logs(archive, session, resource, pod, options)


def add_pod_logs(
    archive: LogArchive, session: CommandSession, pods: DiscoveredResource, pod: Object, options: argparse.Namespace
) -> None:
    """Add the current and the previous log of each container that has started."""
    namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
    limits = {"tailLines": None if options.tail is None or options.tail < 0 else str(options.tail)}
    limits |= {"sinceSeconds": str(math.ceil(options.since))} if options.since else {"sinceTime": options.since_time}
    limits |= {"limitBytes": str(options.limit_bytes or "")}
    for status in (status for key in CONTAINER_STATUSES for status in pod.get("status", {}).get(key) or ()):
        has_run = {".log": "waiting" not in status.get("state", {}), ".previous.log": bool(status.get("lastState"))}
        for suffix in filter(has_run.__getitem__, has_run):
            query = {**limits, "container": status["name"], "timestamps": True, "previous": suffix != ".log"}
            file_name = "/".join(quote(part, safe="") for part in ("pods", namespace, name, status["name"] + suffix))
            path = pods.build_path(namespace, name, "log")
            with archive.record_errors(file_name), session.connection.open_stream(path, query, accept="*/*") as log:
                archive.add_stream(file_name, log)


def format_event(event: Object) -> str:
    subject = event.get("involvedObject") or {}
    timestamp = event.get("lastTimestamp") or event.get("eventTime") or event["metadata"].get("creationTimestamp")
    name = f"{event['metadata'].get('namespace')} {str(subject.get('kind')).lower()}/{subject.get('name')}"
    return f"{timestamp} {event.get('type', '')} {event.get('reason', '')} {name}: {event.get('message', '')}\n"


def list_daemon_dirs(options: argparse.Namespace) -> tuple[Path, ...]:
    """The data directories of the cluster's daemons on this machine, which are recognized by the cluster's CA."""
    if options.data_dir:
        return datadir.inspect_data_dir(options.data_dir.expanduser()).daemon_dirs
    try:
        authority = access.load_access(options.kubeconfig, options.context, os.environ, Path.home()).authority
    except CommandError:
        return ()
    kubeconfigs = access.list_kubeconfig_candidates(options.kubeconfig, os.environ, Path.home())
    for data_dir in (*(path.parent for path in kubeconfigs), *named_clusters.list_clusters().values()):
        with suppress(KubeconfigError):
            contents = datadir.inspect_data_dir(data_dir)
            is_cluster = contents.kind is not datadir.DataDirKind.EMPTY
            if is_cluster and load_kubeconfig(datadir.find_admin_kubeconfig(data_dir)).authority == authority:
                return contents.daemon_dirs
    return ()
