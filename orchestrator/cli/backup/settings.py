"""The settings of a cluster as files for an archive, rewritten so that they work in any data directory."""

import copy
import json
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import yaml

from orchestrator.apiserver.flags import FLAGS
from orchestrator.cli import existing_paths, last_start
from orchestrator.cli.backup.encryption import load_keys
from orchestrator.cli.backup.errors import BackupError, print_warning
from orchestrator.cluster.backup_policy import BackupPolicy, parse_backup_policy
from orchestrator.cluster.config import expect_type, read_yaml_mapping
from orchestrator.cluster.errors import ConfigError, StartError
from orchestrator.cluster.etcd_settings import FILE_FIELDS
from orchestrator.cluster.members.state_file import FIXED_SETTINGS, read_member_state
from orchestrator.daemon.datadir import RESTORED_SETTINGS, DataDirContents, DataDirKind

CONFIG_FILE = f"{RESTORED_SETTINGS}/config.yaml"
ETCD_CONFIG_FILE = f"{RESTORED_SETTINGS}/etcd.yaml"
"""The same settings with ``store`` and ``etcd``. This file applies only if the user passes it to a command."""
LOCAL_SETTINGS = ("dataDir", "store", "etcd", "member", "members", "joins", "nodePrefix", "name", "manifests")
"""The settings that tie a daemon to the original's state. A restored cluster has its own log and one member."""

Document = dict[str, Any]
FileContents = dict[str, tuple[bytes, int]]
"""The content and mode of files, by their path in the archive."""


@dataclass(frozen=True, slots=True)
class ClusterSettings:
    """The command line of the last start, and the document of settings, whose relative paths start at ``folder``."""

    options: last_start.StartOptions
    document: Document
    folder: Path
    contents: DataDirContents
    error: str = ""
    """Why the configuration file could not be read."""

    @property
    def store(self) -> str:
        return str(self.options.get("store") or self.document.get("store") or "")

    @property
    def store_key_file(self) -> Path | None:
        """Raises ``BackupError`` if a relative path does not lead to the file."""
        name = self.document.get("encryptionKeys")
        try:
            return existing_paths.find_key_file(str(name), self.folder, self.contents) if name else None
        except ConfigError as error:
            raise BackupError(str(error)) from error

    def read_backup_policy(self) -> BackupPolicy:
        try:
            return parse_backup_policy(expect_type("backup", self.document.get("backup", {}), dict), self.folder)
        except ConfigError as error:
            raise BackupError(str(error)) from error

    def collect_files(self) -> FileContents:
        """The options, the configuration file, and the files that the configuration names."""
        document = {name: value for name, value in copy.deepcopy(self.document).items() if name not in LOCAL_SETTINGS}
        files: FileContents = {}
        if key_file := self.store_key_file:
            document["encryptionKeys"] = str(key_file)
        if token_file := self.options.get("token_auth_file"):
            document["apiserver"] = document.get("apiserver", {}) | {"token-auth-file": token_file}
        etcd = dict(_get_section(self.document, "etcd")) if self.store else {}
        etcd_paths = [(etcd, name) for name in FILE_FIELDS if isinstance(etcd.get(name), str) and etcd[name]]
        for number, (section, name) in enumerate([*list_path_settings(document), *etcd_paths], 1):
            path = self.folder / Path(section[name]).expanduser()
            if path.exists():
                section[name] = f"{number}-{path.name}"
                files |= read_tree(f"{RESTORED_SETTINGS}/{section[name]}", path)
            else:
                print_warning(f"{path}, which the setting {name} names, does not exist")
        if "backup" in document:
            document["backup"] = self._rewrite_backup_setting(files)
        if self.store:
            files[ETCD_CONFIG_FILE] = yaml.safe_dump(document | {"store": self.store, "etcd": etcd}).encode(), 0o600
        omitted = (*last_start.PATH_OPTIONS, "store", "manifests")
        options = {name: value for name, value in self.options.items() if name not in omitted}
        if document:
            options["config"] = CONFIG_FILE
            files[CONFIG_FILE] = yaml.safe_dump(document).encode(), 0o600
        return files | {last_start.FILE: (json.dumps(options).encode(), 0o600)}

    def _rewrite_backup_setting(self, files: FileContents) -> Document:
        """Let the restored cluster continue its backups. Only the public part of their key is added to ``files``."""
        policy = self.read_backup_policy()
        section = policy.to_document()
        if policy.encryption_key is not None and policy.encryption_key.exists():
            section["encryptionKey"] = "backup-recipients"
            recipients = "".join(f"{recipient}\n" for recipient in load_keys(policy.encryption_key).recipients)
            files[f"{RESTORED_SETTINGS}/{section['encryptionKey']}"] = recipients.encode(), 0o600
        return section


def load_settings(contents: DataDirContents) -> ClusterSettings:
    """The settings of the cluster. For a member, they include the settings that it has taken from its group."""
    settings = _load_own_settings(contents)
    try:
        state = read_member_state(contents.path)
    except StartError as error:
        return replace(settings, error=str(error))
    inherited = state.settings if state is not None else {}
    fixed = {name: value for name, value in inherited.items() if name in FIXED_SETTINGS}
    return replace(settings, document=inherited | settings.document | fixed)


def _load_own_settings(contents: DataDirContents) -> ClusterSettings:
    """The settings with which the cluster would start next; if their file is unusable, those with which it runs."""
    if contents.kind is DataDirKind.NODE:
        from orchestrator.daemon.joining.membership_file import read_membership

        membership = read_membership(contents.path)
        return ClusterSettings({}, membership.settings if membership else {}, contents.path, contents)
    options = last_start.load_absolute_options(contents.path)
    running_settings = next((record.settings for record in contents.find_running_daemons().values()), {})
    if "config" not in options:
        return ClusterSettings(options, {} if options else running_settings, contents.path, contents)
    path = Path(options["config"])
    try:
        return ClusterSettings(options, read_yaml_mapping("config", path), path.parent, contents)
    except ConfigError as error:
        return ClusterSettings(
            options, running_settings, contents.path, contents, "" if running_settings else str(error)
        )


def read_tree(name: str, path: Path) -> FileContents:
    """The small files at or below ``path``, through links. A file that is being replaced may be left out."""
    try:
        if path.is_dir():
            return {
                key: file for child in path.iterdir() for key, file in read_tree(f"{name}/{child.name}", child).items()
            }
        return {name: (path.read_bytes(), path.stat().st_mode & 0o777)} if path.is_file() else {}
    except FileNotFoundError:
        return {}


def list_path_settings(document: Document) -> list[tuple[Document, str]]:
    """Each setting that names a file or directory that the daemon reads, as its section and its name."""
    kubelet = _get_section(document, "kubelet")
    nodes = _get_section(kubelet, "nodes")
    input_flags = [name for name, flag in FLAGS.items() if flag.path and name != "audit-log-path"]
    settings = [
        (document, "encryptionKeys"),
        (document, "scheduler"),
        *((_get_section(document, "apiserver"), name) for name in input_flags),
        *((section, "staticPodPath") for section in (kubelet, *(_get_section(nodes, node) for node in nodes))),
    ]
    return [(section, name) for section, name in settings if isinstance(section.get(name), str) and section[name]]


def _get_section(document: Document, name: str) -> Document:
    section = document.get(name)
    return section if isinstance(section, dict) else {}
