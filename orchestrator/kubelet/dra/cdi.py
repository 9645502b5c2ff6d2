"""Lets the engine find the files that a driver's CDI specs name below ``/var/lib/kubelet``.

Each node has that directory elsewhere (``csi.root``), and the engine does not know about nodes. So a pod gets its
devices from a copy of such a spec, which has the real paths and a kind of its own.
"""

import hashlib
import json
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from actors.log import Log
from orchestrator.api.files.syntax import FileSyntaxError, load_yaml_document
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.private_files import write_private_file

SPEC_FOLDERS = (Path("/etc/cdi"), Path("/var/run/cdi"))
"""The engines' defaults. A later directory takes precedence."""
COPY_PREFIX = "podium-pod-"
PATH_FIELDS = {"hooks": "path", "mounts": "hostPath", "deviceNodes": "hostPath"}
UNKNOWN_TO_PODMAN = "setting up CDI devices: unresolvable CDI devices"
UNUSABLE_PATH = re.compile(r"no such file|permission denied|error executing hook", re.IGNORECASE)

log = Log(name="orchestrator.kubelet")


class CdiSpecs:
    """The specs as the pods of one node need them. All methods are blocking."""

    def __init__(self, root: KubeletRoot, folders: Sequence[Path] = SPEC_FOLDERS) -> None:
        self._root = root
        self._folders = folders

    def translate_devices(self, pod_uid: str, names: Sequence[str]) -> tuple[str, ...]:
        """The names to give to the engine. A device keeps its name if its spec needs no copy, or cannot be copied."""
        specs = dict(self._read_specs())
        files = {name: file for file, spec in specs.items() for name in _list_device_names(spec)}
        used = {files[name] for name in names if name in files}
        kinds = {file: self._write_copy(pod_uid, file, specs[file]) for file in used}
        return tuple(
            f"{kind}={name.partition('=')[2]}" if name in files and (kind := kinds[files[name]]) else name
            for name in names
        )

    def remove_copies(self, pod_uid: str) -> None:
        for folder in self._folders:
            with suppress(OSError):  # A copy that remains has no effect, because no other pod uses its kind.
                for file in folder.glob(f"{COPY_PREFIX}{pod_uid}-*.json"):
                    file.unlink()

    def find_remedy(self, start_error: str) -> str:
        """What helps if a container with CDI devices has failed with this error; "" if the cause is another."""
        if UNKNOWN_TO_PODMAN in start_error:
            setting = f"cdi_spec_dirs = {json.dumps(list(map(str, self._folders)))}"
            return (
                f"Podman finds no CDI spec for the device. Podman 5.5 reads only {self._folders[0]}: "
                f"set {setting} under [engine] in containers.conf, and restart Podman's service"
            )
        if not UNUSABLE_PATH.search(start_error):
            return ""
        if str(self._root.real) in start_error:
            return (
                f"The engine cannot use the driver's files in {self._root.real}. Give the engine access to that "
                "directory, on a file system without noexec, or have the driver name a program of the machine"
            )
        match = re.search(rf"{re.escape(str(self._root.driver_path))}/[\w-]+/[\w.-]+", start_error)
        if match is None or (real := self._root.real_path(match[0])) is None:
            return ""
        return (
            f"The engine does not see {match[0]}, which is {real} on this node. "
            f"Run `sudo mkdir -p {Path(match[0]).parent} && sudo ln -s {real} {match[0]}`"
        )

    def _read_specs(self) -> Iterator[tuple[Path, dict[str, Any]]]:
        """The engine reports the specs that cannot be read."""
        for folder in self._folders:
            files = []
            with suppress(OSError):
                files = sorted(folder.iterdir())
            for file in files:
                if file.suffix in (".json", ".yaml") and not file.name.startswith(COPY_PREFIX):
                    with suppress(OSError, FileSyntaxError, ValueError):
                        load = json.loads if file.suffix == ".json" else load_yaml_document
                        if isinstance(spec := load(file.read_bytes()), dict):
                            yield file, spec

    def _write_copy(self, pod_uid: str, file: Path, spec: dict[str, Any]) -> str:
        """Returns the kind of the copy, or "" without a copy."""
        changes = [
            (entry, field, real) for entry, field in _list_host_paths(spec) if (real := self._locate(entry[field]))
        ]
        if not changes:
            return ""
        for entry, field, real in changes:
            entry[field] = str(real)
        digest = hashlib.sha256(f"{pod_uid} {file}".encode()).hexdigest()[:16]
        kind = f"podium.dev/spec-{digest}"
        content = json.dumps(spec | {"kind": kind}, default=str).encode()
        try:
            write_private_file(file.with_name(f"{COPY_PREFIX}{pod_uid}-{digest}.json"), content, mode=0o644)
        except OSError as failure:
            log.warning("a CDI spec keeps the paths that its driver sees", spec=str(file), reason=str(failure))
            return ""
        return kind

    def _locate(self, path: str) -> Path | None:
        """The real path, if the machine has the file only there."""
        real = self._root.real_path(path)
        return real if real is not None and os.path.exists(real) and not os.path.exists(path) else None


def _list_entries(parent: object, field: str) -> list[dict[str, Any]]:
    entries = parent.get(field) if isinstance(parent, dict) else None
    return [entry for entry in entries if isinstance(entry, dict)] if isinstance(entries, list) else []


def _list_device_names(spec: dict[str, Any]) -> list[str]:
    return [f"{spec.get('kind')}={device.get('name')}" for device in _list_entries(spec, "devices")]


def _list_host_paths(spec: dict[str, Any]) -> Iterator[tuple[dict[str, Any], str]]:
    """Each entry that names a file of the machine, with its field. A ``startContainer`` hook is in the container."""
    for owner in (spec, *_list_entries(spec, "devices")):
        for section, field in PATH_FIELDS.items():
            for entry in _list_entries(owner.get("containerEdits"), section):
                if isinstance(entry.get(field), str) and entry.get("hookName") != "startContainer":
                    yield entry, field
