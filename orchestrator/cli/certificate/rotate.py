"""``podium certificate rotate``: renews certificates, and begins or finishes the rotation of a shared key."""

import argparse
import math
import os
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from orchestrator.cli.certificate.folders import list_key_folders
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.remote.access import load_access
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.cli.status import STATUS_PATH
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION, SIGNING_AUTHORITY_ANNOTATION
from orchestrator.daemon.datadir import DataDirContents, DataDirKind, find_admin_kubeconfig
from orchestrator.pki import keyring as keyrings
from orchestrator.pki.certificates import CertKeyPair
from orchestrator.pki.errors import PkiError
from orchestrator.pki.inspection import read_validity
from orchestrator.pki.key_directory import KeyDirectory
from orchestrator.pki.keyring import AUTHORITIES, CLUSTER_CA, TOKENS, KeyEntry, Keyring

KEY_NAMES = {"authority": tuple(AUTHORITIES), "service-account": (TOKENS,)}
TOKEN_REFRESH_SECONDS = 3600.0
"""The time within which kubelets replace the default tokens of all pods."""
ADOPTION_SECONDS = 30.0
"""How long the command waits for a daemon to adopt changed files, and for members and nodes to follow."""
MEMBER_SECONDS = 15.0
"""How long the command waits for the other members to finish a rotation too."""
POLL_SECONDS = 0.2


def rotate_keys(contents: DataDirContents, options: argparse.Namespace) -> int:
    _check_options(options)
    directories = _open_directories(contents, may_create=options.key is not None)
    now = time.time()
    if options.target == "certificates":
        for directory in directories:
            _renew_certificates(directory, now)
        message = "The certificates are renewed."
    elif options.finish:
        if not options.force:
            _check_overlap_may_end(contents, directories[0], options.target)
        _store_keyring(directories, partial(_finish_rotation, target=options.target), now)
        message = f"The rotation is finished: the old {options.target} key is no longer trusted."
    else:
        message = _begin_rotation(contents, directories, options, now)
    for daemon_dir in contents.find_running_daemons():
        _wait_for_adoption(daemon_dir)
    if options.finish and (members := _wait_for_members(contents)):
        message += f" It is still trusted by {', '.join(members)}, which the new keys have not reached."
    print(message)
    return 0


def _wait_for_members(contents: DataDirContents) -> list[str]:
    """Wait until the other members have the changed keys. Returns the members that still lack them."""
    daemon_dir, deadline = next(iter(contents.find_running_daemons()), None), time.monotonic() + MEMBER_SECONDS
    if daemon_dir is None:
        return []
    while (members := _list_laggards(daemon_dir, "")) and time.monotonic() < deadline:
        time.sleep(POLL_SECONDS)
    return members


def _check_options(options: argparse.Namespace) -> None:
    problem = ""
    if options.target == "certificates" and (options.finish or options.key or options.certificate):
        problem = "--finish, --key and --certificate need the argument authority or service-account"
    elif options.force and not options.finish:
        problem = "--force needs --finish"
    elif options.finish and (options.key or options.certificate):
        problem = "--finish takes neither --key nor --certificate"
    elif options.target == "authority" and (options.key is None) != (options.certificate is None):
        problem = "your own authority needs both --certificate and --key"
    elif options.target == "service-account" and options.certificate:
        problem = "a service account key has no certificate"
    if problem:
        raise CommandError(f"podium certificate rotate: {problem}", code=2)


def _open_directories(contents: DataDirContents, *, may_create: bool) -> list[KeyDirectory]:
    if contents.kind is DataDirKind.NODE:
        raise PkiError("a node renews its certificate by itself; rotate keys on a machine of the control plane")
    folders = list_key_folders(contents)
    if not folders and not may_create:
        raise PkiError(f"{contents.path} has no certificates; `podium up` creates them")
    for folder in folders:
        if folder.stat().st_uid != os.geteuid():
            raise PkiError(f"{folder} belongs to another user; run the command as the user of the daemon")
    return [KeyDirectory(folder) for folder in folders or [contents.path / "pki"]]


def _renew_certificates(directory: KeyDirectory, now: float) -> None:
    with directory.lock():
        inventory = directory.read_inventory()
        if inventory is None:
            raise PkiError(f"this release has not used {directory.path} yet; start the cluster once")
        directory.renew(inventory.specs, now, force=True)


def _begin_rotation(
    contents: DataDirContents, directories: Sequence[KeyDirectory], options: argparse.Namespace, now: float
) -> str:
    """Add new keys, and return the message for the user."""
    names = KEY_NAMES[options.target]
    entries = {name: keyrings.create_entry(name, now, rotated=True) for name in names}
    if options.key is not None:
        entries[names[0]] = _read_own_key(options.certificate, options.key, now)

    def add_keys(keyring: Keyring) -> Keyring:
        for name, entry in entries.items():
            keyring = keyrings.add_key(keyring, name, entry, now)
        return keyring

    if contents.kind is DataDirKind.EMPTY and not (directories[0].path / f"{names[0]}.key").exists():
        with directories[0].lock():
            directories[0].found_with_key(names[0], entries[names[0]])
        return "The cluster will use this key from its first start."
    _store_keyring(directories, add_keys, now)
    finish = format_podium_command(f"certificate rotate {options.target} --finish", contents.path)
    advice = "Give clients a new kubeconfig" if options.target == "authority" else "Give clients new tokens"
    return f"The old and the new {options.target} key are both trusted. {advice}, and then run `{finish}`."


def _read_own_key(certificate: Path | None, key: Path, now: float) -> KeyEntry:
    try:
        if certificate is None:
            return keyrings.parse_token_key(key.read_bytes())
        entry = keyrings.parse_authority(CertKeyPair(certificate.read_bytes(), key.read_bytes()))
    except ValueError as error:
        raise PkiError(f"cannot use {key if certificate is None else f'{certificate} and {key}'}: {error}") from None
    not_before, not_after = read_validity(entry.certificate.encode())
    if not not_before <= now < not_after:
        raise PkiError(f"{certificate} {'is not valid yet' if now < not_before else 'has expired'}")
    return entry


def _finish_rotation(keyring: Keyring, target: str) -> Keyring:
    _require_rotation(keyring, target)
    for name in KEY_NAMES[target]:
        keyring = keyrings.retire_old_keys(keyring, name)
    return keyring


def _require_rotation(keyring: Keyring, target: str) -> None:
    if all(len(keyring.entries[name]) == 1 for name in KEY_NAMES[target]):
        raise PkiError(f"no rotation of the {target} key is in progress")


def _store_keyring(directories: Sequence[KeyDirectory], change: Callable[[Keyring], Keyring], now: float) -> None:
    """Change the keyring of the first directory, and merge the result into the other directories."""
    for directory in directories:
        with directory.lock():
            keyring = directory.update_keyring(change, now)
            inventory = directory.read_inventory()
            if inventory is not None:
                directory.renew(inventory.specs, now)
        change = partial(keyrings.merge_keyrings, other=keyring)


def _check_overlap_may_end(contents: DataDirContents, directory: KeyDirectory, target: str) -> None:
    """Raise ``PkiError`` if a pod, member or node still depends on the old key."""
    with directory.lock():
        keyring = directory.read_keyring()
    _require_rotation(keyring, target)
    remaining = keyring.entries[TOKENS][-1].added_at + TOKEN_REFRESH_SECONDS - time.time()
    if target == "service-account" and 0 < remaining <= TOKEN_REFRESH_SECONDS:
        raise PkiError(f"pods may use old tokens for another {math.ceil(remaining / 60)} minutes; wait, or add --force")
    daemon_dir = next(iter(contents.find_running_daemons()), None)
    if daemon_dir is None:
        raise PkiError("only a running cluster knows whether all machines have the new key; start it, or add --force")
    deadline = time.monotonic() + ADOPTION_SECONDS
    while laggards := _list_laggards(daemon_dir, keyring.entries[CLUSTER_CA][-1].id if target == "authority" else ""):
        if time.monotonic() > deadline:
            raise PkiError(f"the new key has not reached {', '.join(laggards)}; wait, or add --force")
        time.sleep(POLL_SECONDS)


def _list_laggards(daemon_dir: Path, authority_id: str) -> list[str]:
    """The members that lack the new keys and, if ``authority_id`` is given, the nodes with another issuer."""
    laggards = [f"member {member}" for member in _fetch_certificate_status(daemon_dir).get("pendingMembers", ())]
    for node in _fetch_document(daemon_dir, "/api/v1/nodes")["items"] if authority_id else ():
        annotations = node["metadata"].get("annotations") or {}
        if (
            KUBELET_AUTHORITY_ANNOTATION in annotations
            and annotations.get(SIGNING_AUTHORITY_ANNOTATION) != authority_id
        ):
            laggards.append(f"node {node['metadata']['name']}")
    return laggards


def _wait_for_adoption(daemon_dir: Path) -> None:
    """Wait until a running daemon uses the changed files. It checks them before it sends its status.

    A rewritten kubeconfig is tried too, because an HTTPS server in a worker process adopts the files a little later.
    """
    deadline = time.monotonic() + ADOPTION_SECONDS
    while True:
        kubeconfig = find_admin_kubeconfig(daemon_dir).read_bytes()
        try:
            problem = _fetch_certificate_status(daemon_dir).get("problem")
        except CommandError as error:  # The daemon may have switched keys before it has rewritten the kubeconfig.
            problem = str(error)
        if not problem and kubeconfig == find_admin_kubeconfig(daemon_dir).read_bytes():
            return
        problem = problem or "its kubeconfig keeps changing"
        if time.monotonic() > deadline:
            raise PkiError(f"the files are changed, but the daemon in {daemon_dir} does not use them yet: {problem}")
        time.sleep(POLL_SECONDS)


def _fetch_certificate_status(daemon_dir: Path) -> dict[str, Any]:
    return _fetch_document(daemon_dir, STATUS_PATH).get("certificates") or {}


def _fetch_document(daemon_dir: Path, path: str) -> dict[str, Any]:
    connection = ApiConnection(load_access(str(find_admin_kubeconfig(daemon_dir)), None, {}, Path.home()))
    try:
        return connection.get(path)
    finally:
        connection.close()
