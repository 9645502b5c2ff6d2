"""Writes the daemon's kubeconfig, and keeps the copies current that ``podium kubeconfig --merge`` has made."""

from __future__ import annotations

import base64
import json
from pathlib import Path
from typing import Any

from actors.log import Log
from orchestrator.pki.certificates import write_private_file
from orchestrator.pki.inspection import is_issued_by, read_subject

COPIES_FILE = "kubeconfig-copies"
"""The file in the data directory that lists the merged kubeconfigs, one path on each line."""
CERTIFICATE, AUTHORITY = "client-certificate-data", "certificate-authority-data"
Object = dict[str, Any]

log = Log(name="orchestrator.daemon")


def record_copy(data_dir: Path, target: Path) -> None:
    """Remember that ``target`` has a copy of the administrator's credentials."""
    paths = dict.fromkeys([*_read_recorded_copies(data_dir), target.absolute()])
    write_private_file(data_dir / COPIES_FILE, "".join(f"{path}\n" for path in paths).encode())


def publish_kubeconfig(data_dir: Path, text: str) -> None:
    """Write ``<data_dir>/kubeconfig``. The copies come first, so that they are updated again after a crash."""
    path = data_dir / "kubeconfig"
    old_text = path.read_text(errors="replace") if path.exists() else ""
    if text == old_text:
        return
    new = json.loads(text)
    credentials = new["users"][0]["user"][CERTIFICATE], new["clusters"][0]["cluster"][AUTHORITY]
    if old_text and not all(f'"{value}"' in old_text for value in credentials):
        for copy in _list_copies(data_dir):
            _update_copy(copy, new, old_text)
    write_private_file(path, text.encode())


def renew_credentials(kubeconfig: Object, new: Object, old_text: str) -> bool:
    """Put the credentials of ``new`` into the entries of ``kubeconfig`` that belong to the same cluster.

    Entries are recognized by their certificates, because users rename entries and all clusters have the same name.
    Returns whether there were such entries.
    """
    new_user, authority = new["users"][0]["user"], new["clusters"][0]["cluster"][AUTHORITY]
    users = {
        entry["name"]: entry["user"]
        for entry in kubeconfig.get("users") or ()
        if _is_administrator((entry.get("user") or {}).get(CERTIFICATE), new_user[CERTIFICATE], authority, old_text)
    }
    for user in users.values():
        user.update(new_user)
    contexts = [entry["context"] for entry in kubeconfig.get("contexts") or ()]
    cluster_names = {context.get("cluster") for context in contexts if context.get("user") in users}
    for entry in kubeconfig.get("clusters") or ():
        if entry["name"] in cluster_names and AUTHORITY in entry["cluster"]:
            entry["cluster"][AUTHORITY] = authority
    return bool(users)


def _is_administrator(certificate: str | None, current: str, authority: str, old_text: str) -> bool:
    """Whether ``certificate`` is a predecessor of ``current``. All three certificates are in base64."""
    if not certificate:
        return False
    if f'"{certificate}"' in old_text:
        return True
    pem = base64.b64decode(certificate)
    if not is_issued_by(pem, base64.b64decode(authority).decode()):
        return False
    return read_subject(pem) == read_subject(base64.b64decode(current))


def _list_copies(data_dir: Path) -> list[Path]:
    """The recorded copies, the default kubeconfig and, for a member, the kubeconfig and the copies of its group."""
    paths = [*_read_recorded_copies(data_dir), Path("~/.kube/config").expanduser()]
    if data_dir.name.startswith("member-"):
        paths += [data_dir.parent / "kubeconfig", *_read_recorded_copies(data_dir.parent)]
    return list(dict.fromkeys(paths))


def _read_recorded_copies(data_dir: Path) -> list[Path]:
    path = data_dir / COPIES_FILE
    return [Path(line) for line in path.read_text(errors="replace").splitlines()] if path.exists() else []


def _update_copy(path: Path, new: Object, old_text: str) -> None:
    import yaml

    try:
        text = path.read_text()
        kubeconfig = yaml.safe_load(text)
        if kubeconfig and renew_credentials(kubeconfig, new, old_text):
            is_json = text.startswith("{")
            text = json.dumps(kubeconfig, indent=2) + "\n" if is_json else yaml.safe_dump(kubeconfig, sort_keys=False)
            write_private_file(path.resolve(), text.encode(), mode=path.stat().st_mode & 0o777)
    except FileNotFoundError:
        return
    except (OSError, ValueError, LookupError, TypeError, AttributeError, yaml.YAMLError) as error:
        log.warning("a copy of the kubeconfig is not updated", path=str(path), reason=" ".join(str(error).split()))
