"""Mistakes in the mount of a ConfigMap or a Secret that show only in the error of a runtime or a program."""

import re
from posixpath import basename, join, normpath
from typing import NamedTuple

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.diagnostics.search import RootCause, Search, get_object
from orchestrator.diagnostics.sources import SOURCE_KINDS

DEFAULT_MODE, EXECUTE_BITS = 0o644, 0o111
_DIRECTORY_ERROR = re.compile(r"(not|is) a directory|EISDIR", re.IGNORECASE)


class FileMode(NamedTuple):
    bits: int
    field: str


def explain_wrong_mount(pod: Object, container: Object, error: str, *, cannot_exec: bool) -> Search[RootCause | None]:
    """The mount that explains ``error``, as a clause. ``cannot_exec`` says that a program could not be started."""
    is_denied = cannot_exec and "permission denied" in error.lower() and "error mounting" not in error
    if not is_denied and not _DIRECTORY_ERROR.search(error):
        return None
    words = [word for word in re.findall(r"[\w./@+-]+", error) if "/" in word]
    if is_denied and not words:  # crun does not name the program.
        words = (container.get("command") or [])[:1]
    paths = {normpath(join(start, word)) for word in words for start in ("/", container.get("workingDir") or "/")}
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes") or ()}
    for mount in container.get("volumeMounts") or ():
        volume = volumes.get(mount["name"], {})
        if mount.get("subPathExpr") or volume.keys().isdisjoint((*SOURCE_KINDS, "projected")):
            continue
        files = yield from _list_files(volume, pod["metadata"]["namespace"])
        if cause := _explain_directory(mount, files, paths):
            return cause
        if is_denied and (cause := _explain_mode(mount, files or {}, paths)):
            return cause
    return None


def _explain_directory(mount: Object, files: dict[str, FileMode] | None, paths: set[str]) -> RootCause | None:
    """Explain a directory in the place of a file. ``paths`` are those that the error names."""
    name, path, sub_path = mount["name"], normpath(mount["mountPath"]), normpath(mount.get("subPath") or ".")
    if sub_path == ".":
        key = basename(path) if basename(path) in (files or ()) else min(files) if files and len(files) == 1 else "KEY"
        cause = RootCause(
            f"volume {name} is mounted as a directory at {path}, where a file is expected "
            f"(volumeMounts[{name}] has no subPath)",
            f"Add subPath: {key} to the volumeMount, or set mountPath to a directory.",
        )
        return cause if path in paths else None
    if files is None or any(f"{file}/".startswith(f"{sub_path}/") for file in files) or (paths and path not in paths):
        return None
    return RootCause(
        f"volume {name} has no key {sub_path}, so an empty directory is mounted at {path} "
        f"(volumeMounts[{name}].subPath)",
        f"Set subPath to a file of the volume: {format_names(files)}." if files else "Add the key.",
    )


def _explain_mode(mount: Object, files: dict[str, FileMode], paths: set[str]) -> RootCause | None:
    prefix = f"{normpath(mount['subPath'])}/" if mount.get("subPath") else ""
    for file, mode in files.items():
        path = normpath(join(mount["mountPath"], f"{file}/".removeprefix(prefix)))
        if f"{file}/".startswith(prefix) and path in paths and not mode.bits & EXECUTE_BITS:
            return RootCause(
                f"{path} has the mode {mode.bits:04o}, which is not executable ({mode.field})",
                f"Set {mode.field.rpartition('.')[2]}: 0755 there (493 in JSON), or pass the file to its interpreter.",
            )
    return None


def _list_files(volume: Object, namespace: str) -> Search[dict[str, FileMode] | None]:
    """The files of a volume by their paths; None if the keys of a source cannot be read."""
    volume_type = next(name for name in (*SOURCE_KINDS, "projected") if name in volume)
    settings, field = volume[volume_type], f"spec.volumes[{volume['name']}].{volume_type}"
    default = FileMode(settings.get("defaultMode", DEFAULT_MODE), f"{field}.defaultMode")
    files = {}
    for entry in settings.get("sources") or [{volume_type: settings}]:
        for source_type, source in entry.items():
            place = field if source is settings else f"{field}.sources.{source_type}"
            items = source.get("items") or ([source] if "path" in source else [])
            if not items:
                kind, name = SOURCE_KINDS.get(source_type), source.get("secretName") or source.get("name")
                if not kind or not name or (obj := (yield from get_object(kind, name, namespace))) is None:
                    return None
                items = [{"path": key} for part in ("data", "binaryData") for key in obj.get(part) or ()]
            for item in items:
                path = normpath(item["path"])
                files[path] = FileMode(item["mode"], f"{place}.items[{path}].mode") if "mode" in item else default
    return files
