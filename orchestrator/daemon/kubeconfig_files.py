"""Writes a cluster's kubeconfigs, merges the cluster into the user's kubeconfig, and keeps those copies current.

``admin.kubeconfig`` in the data directory is exactly what the daemon has generated, and Podium's commands use it.
``kubeconfig`` has the same entries, but belongs to the user, who may set a namespace or add contexts there.
"""

import json
import os
import threading
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from actors.log import Log
from orchestrator.daemon import named_clusters
from orchestrator.daemon.datadir import ADMIN_KUBECONFIG, find_admin_kubeconfig, list_member_directories
from orchestrator.daemon.kubeconfig_editing import KubeconfigFileError, edit_document, read_document
from orchestrator.daemon.kubeconfig_entries import SECTIONS, ClusterEntries, Object, index_section
from orchestrator.private_files import write_private_file

COPIES_FILE = "kubeconfig-copies"
"""The file in the data directory that lists the merged kubeconfigs, one path on each line."""

log = Log(name="orchestrator.daemon")


def publish_kubeconfig(data_dir: Path, text: str) -> dict[Path, Object]:
    """Store the kubeconfig that the daemon has generated, and update every file that has the cluster's entries.

    ``admin.kubeconfig`` comes last, so that the other files are updated again after a crash. Returns the copies
    that could not be updated, each with the generated kubeconfig that it still has.
    """
    current = _rename_entries(json.loads(text), data_dir)
    previous, text = _read_generated(data_dir), json.dumps(current, indent=2) + "\n"
    entries = ClusterEntries(data_dir, current, previous)
    stale_copies = {}
    if previous and previous != current:
        for path in filter(os.path.exists, _list_copies(data_dir)):
            if error := _update_copy(path, entries):
                log.warning("a copy of the kubeconfig is not updated", path=str(path), reason=error)
                stale_copies[path] = previous
    _update_own_file(data_dir / "kubeconfig", entries, text)
    if previous != current:
        write_private_file(data_dir / ADMIN_KUBECONFIG, text.encode())
    elif not (data_dir / ADMIN_KUBECONFIG).exists():
        with suppress(OSError):  # A full disk must not prevent the first start after an upgrade.
            write_private_file(data_dir / ADMIN_KUBECONFIG, text.encode())
    return stale_copies


class KubeconfigPublisher:
    """Publishes the kubeconfigs of a running daemon, and remembers the copies that could not be updated."""

    def __init__(self, data_dir: Path) -> None:
        self._data_dir = data_dir
        self._lock = threading.Lock()
        self.stale_copies: dict[Path, Object] = {}

    def publish(self, text: str) -> None:
        with self._lock:
            self.stale_copies = publish_kubeconfig(self._data_dir, text) | self.stale_copies

    def retry_stale_copies(self) -> list[str]:
        """Returns the errors of the copies that are still stale."""
        with self._lock:
            current = _read_generated(self._data_dir)
            errors = {
                path: _update_copy(path, ClusterEntries(self._data_dir, current, previous))
                for path, previous in self.stale_copies.items()
            }
            self.stale_copies = {path: previous for path, previous in self.stale_copies.items() if errors[path]}
            return list(filter(None, errors.values()))


def load_entries(data_dir: Path) -> ClusterEntries:
    """The editor for the entries of the cluster in ``data_dir``."""
    generated = _read_generated(data_dir)
    return ClusterEntries(data_dir, generated, generated)


def list_user_kubeconfigs(environment: Mapping[str, str]) -> list[Path]:
    """The files that kubectl reads, in its order of precedence."""
    paths = [Path(part).expanduser().absolute() for part in environment.get("KUBECONFIG", "").split(os.pathsep) if part]
    return list(dict.fromkeys(paths)) or [_get_default_kubeconfig()]


class CurrentContext(NamedTuple):
    name: str
    path: Path | None
    """The file that selects the context."""
    is_own: bool
    """Whether the context leads to the cluster in question, as any user."""
    has_cluster: bool = False
    """False if the context is gone, as after ``podium reset``."""


def find_current_context(data_dir: Path, paths: list[Path]) -> CurrentContext:
    """The context that kubectl uses if it reads ``paths``. Its name is "" if there is none."""
    merged = _merge_documents(paths)
    name = merged["current-context"]
    path = next((path for path in paths if _read_or_ignore(path).get("current-context")), None)
    cluster = index_section(merged, "contexts").get(name, {}).get("cluster")
    return CurrentContext(name, path, cluster in load_entries(data_dir).find(merged).clusters, bool(cluster))


def find_user_namespace(data_dir: Path, environment: Mapping[str, str]) -> str:
    """The namespace that the user has set on the cluster's context in kubectl's files; "" for ``default``.

    Among several contexts of the cluster, the current context is preferred, and then the one with the generated name.
    """
    entries, merged = load_entries(data_dir), _merge_documents(list_user_kubeconfigs(environment))
    own_names = entries.find(merged).contexts
    for name in (merged["current-context"], entries.current.get("current-context"), *own_names):
        if name in own_names:
            namespace = str(index_section(merged, "contexts")[name].get("namespace") or "")
            return "" if namespace == "default" else namespace
    return ""


def _merge_documents(paths: list[Path]) -> Object:
    """The first file that has a name or a current context wins, as in kubectl."""
    documents = [_read_or_ignore(path) for path in paths]
    merged = {section: [entry for file in documents[::-1] for entry in file.get(section) or ()] for section in SECTIONS}
    return {**merged, "current-context": next(filter(None, (file.get("current-context") for file in documents)), "")}


def list_merge_targets(environment: Mapping[str, str]) -> list[Path]:
    """The files of kubectl that may get a cluster's entries.

    The kubeconfig in a data directory is left out, because a reset of that cluster deletes the file.
    """
    paths = [path for path in list_user_kubeconfigs(environment) if not is_in_data_dir(path.resolve())]
    return paths or [_get_default_kubeconfig()]


def merge_cluster(data_dir: Path, paths: list[Path], *, select: bool) -> tuple[Path, str]:
    """Add the cluster to kubectl's files ``paths``. Returns the file with the entries and the name of the context.

    With ``select``, the context becomes the current context. Raises ``KubeconfigFileError``.
    """
    entries, documents = load_entries(data_dir), {path: read_document(path) for path in paths}
    if not all(entries.current.get(section) for section in SECTIONS):
        raise KubeconfigFileError(f"{find_admin_kubeconfig(data_dir)} is damaged; a restart of the cluster repairs it")
    target = next((path for path, document in documents.items() if entries.find(document).contexts), paths[0])
    others = [document for path, document in documents.items() if path != target]
    taken_names = {name for document in others for section in SECTIONS for name in index_section(document, section)}
    record_copy(data_dir, target)
    with edit_document(target) as document:
        document.setdefault("apiVersion", "v1")
        document.setdefault("kind", "Config")
        context = entries.add(document, taken_names)
        entries.mark_owner(document)
    if select:
        with edit_document(paths[0]) as document:
            document["current-context"] = context
    return target, context


def remove_cluster(data_dir: Path, paths: list[Path]) -> list[str]:
    """Remove the cluster's entries from its recorded copies and from ``paths``. Returns the errors."""
    entries = load_entries(data_dir)
    errors, removed_contexts = [], []
    copies = [path for path in dict.fromkeys([*paths, *_list_copies(data_dir)]) if not is_in_data_dir(path)]
    for path in copies:
        try:
            if any(entries.find(read_document(path))):
                with edit_document(path) as document:
                    removed_contexts += entries.remove(document)
        except KubeconfigFileError as error:
            errors.append(str(error))
    # Unsetting the context would let the next file of KUBECONFIG select another cluster.
    has_fallback = any(
        _read_or_ignore(path).get("current-context") not in (None, "", *removed_contexts) for path in paths
    )
    for path in (path for path in copies if not (has_fallback and path in paths)):
        with suppress(KubeconfigFileError):
            _unset_removed_context(path, removed_contexts)
    return errors


def record_copy(data_dir: Path, target: Path) -> None:
    """Remember that ``target`` has a copy of the administrator's credentials."""
    paths = _read_recorded_copies(data_dir)
    if target.absolute() not in paths:
        lines = "".join(f"{path}\n" for path in (*paths, target.absolute()))
        write_private_file(data_dir / COPIES_FILE, lines.encode())


def _unset_removed_context(path: Path, removed_contexts: list[str]) -> None:
    if read_document(path).get("current-context") in removed_contexts:
        with edit_document(path) as document:
            if document.get("current-context") in set(removed_contexts) - index_section(document, "contexts").keys():
                document["current-context"] = ""


def _rename_entries(generated: Object, data_dir: Path) -> Object:
    """Give the entries of a generated kubeconfig the names of the cluster in ``data_dir``."""
    if kind_name := named_clusters.read_kind_name(data_dir):
        name = user = named_clusters.format_kind_context(kind_name)
    elif cluster_name := named_clusters.get_cluster_name(data_dir):
        name = named_clusters.format_context_name(cluster_name)
        user = f"{name}-admin"
    else:
        return generated
    generated["clusters"][0]["name"] = generated["contexts"][0]["name"] = generated["current-context"] = name
    generated["users"][0]["name"] = user
    generated["contexts"][0]["context"] |= {"cluster": name, "user": user}
    return generated


def _update_own_file(path: Path, entries: ClusterEntries, text: str) -> None:
    """Update the cluster's entries in ``path``. A file that is missing or damaged is replaced by ``text``."""
    original = _read_or_ignore(path)
    if not any(entries.find(original)):
        write_private_file(path, text.encode())
    elif (
        entries.previous != entries.current
        or not entries.find(original).contexts
        or not original.get("current-context")
    ):
        try:
            with edit_document(path) as document:
                context = entries.add(document)
                if document.get("current-context") not in index_section(document, "contexts"):
                    document["current-context"] = context
        except KubeconfigFileError as error:
            raise OSError(str(error)) from error


def _update_copy(path: Path, entries: ClusterEntries) -> str:
    """Returns the error, or "" if the copy is current now."""
    try:
        if any(entries.find(read_document(path))):
            with edit_document(path) as document:
                entries.update(document)
    except KubeconfigFileError as error:
        return str(error)
    return ""


def _read_generated(data_dir: Path) -> Object:
    """The kubeconfig that the daemon generated last; {} if there is none."""
    if generated := _read_or_ignore(data_dir / ADMIN_KUBECONFIG):
        return generated
    # Earlier releases wrote only ``kubeconfig``, to which the user may have added entries.
    document = _read_or_ignore(data_dir / "kubeconfig")
    name = named_clusters.format_context_name(named_clusters.get_cluster_name(data_dir))
    sections = {
        section: [entry for entry in document.get(section) or () if entry["name"] in (name, f"{name}-admin")]
        for section in SECTIONS
    }
    return document and document | sections | {"current-context": name}


def _read_or_ignore(path: Path) -> Object:
    try:
        return read_document(path)
    except KubeconfigFileError:
        return {}


def _get_default_kubeconfig() -> Path:
    return Path.home() / ".kube" / "config"


def is_in_data_dir(path: Path) -> bool:
    """Whether ``path`` is the own kubeconfig of some cluster."""
    if path.name not in ("kubeconfig", ADMIN_KUBECONFIG):
        return False
    folder = path.parent
    is_usual_dir = folder == named_clusters.get_data_dir(named_clusters.DEFAULT_NAME)
    return is_usual_dir or bool(named_clusters.get_cluster_name(folder)) or os.path.exists(folder / "pki/tokens.key")


def _list_copies(data_dir: Path) -> list[Path]:
    """The recorded copies, the default kubeconfig and, for a member, the kubeconfigs and the copies of its group."""
    paths = [*_read_recorded_copies(data_dir), _get_default_kubeconfig()]
    if data_dir in list_member_directories(data_dir.parent):
        group_dir = data_dir.parent
        paths += [group_dir / "kubeconfig", group_dir / ADMIN_KUBECONFIG, *_read_recorded_copies(group_dir)]
    return list(dict.fromkeys(paths))


def _read_recorded_copies(data_dir: Path) -> list[Path]:
    path = data_dir / COPIES_FILE
    return [Path(line) for line in path.read_text(errors="replace").splitlines()] if path.is_file() else []
