"""``podium certificate check``: the state of every certificate and key in a data directory. It changes nothing."""

import json
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.cli.certificate.folders import list_key_folders
from orchestrator.cli.errors import CommandError
from orchestrator.daemon.datadir import DataDirContents, DataDirKind
from orchestrator.pki.certificates import DAY_SECONDS, NO_EXPIRY, CertKeyPair
from orchestrator.pki.inspection import (
    EXPIRES_SOON,
    CertificateSpec,
    find_renewal_reason,
    is_intact,
    read_subject,
    read_validity,
)
from orchestrator.pki.key_directory import KeyDirectory
from orchestrator.pki.keyring import AUTHORITIES, TOKENS, KeyEntry, Keyring, parse_token_key
from orchestrator.terminal.table import format_table

VALID, OLD_KEY, NEW_KEY = "is valid", "is trusted until the rotation finishes", "is the new key of a rotation"
USABLE_STATES = (VALID, OLD_KEY, NEW_KEY, EXPIRES_SOON)


class CheckResult(NamedTuple):
    name: str
    subject: str
    expires_at: float | None
    """None for a key without a certificate, a certificate without expiry, and a damaged certificate."""
    state: str


def check_certificates(contents: DataDirContents, *, as_json: bool) -> int:
    """Print the state of all certificates. Returns 1 if one of them is unusable."""
    now = time.time()
    if contents.kind is DataDirKind.NODE:
        results = list(_check_node(contents.path, now))
    else:
        folders = [folder for folder in list_key_folders(contents) if folder.parent in contents.daemon_dirs]
        results = [
            result._replace(name=str(folder.parent.relative_to(contents.path) / result.name))
            for folder in folders
            for result in _check_directory(KeyDirectory(folder), now)
        ]
    if not results:
        raise CommandError(f"podium certificate: {contents.path} has no certificates; `podium up` creates them")
    if as_json:
        print(json.dumps([_build_document(result) for result in results], indent=2))
    else:
        rows = [[name, subject, _format_expiry(end, now), state] for name, subject, end, state in results]
        print("\n".join(format_table([["NAME", "SUBJECT", "EXPIRES", "STATE"], *rows])))
    return 0 if all(result.state in USABLE_STATES for result in results) else 1


def _check_directory(directory: KeyDirectory, now: float) -> Iterator[CheckResult]:
    with directory.lock():
        keyring, inventory = directory.read_keyring(), directory.read_inventory()
        for name, entries in keyring.entries.items():
            for entry in entries:
                rotation_state = VALID if len(entries) == 1 else NEW_KEY if entry is entries[-1] else OLD_KEY
                result = _check_token_key(entry) if name == TOKENS else _check_pair(name, entry.pair, now)
                yield result._replace(state=rotation_state) if result.state == VALID else result
        if inventory is not None:
            yield from (_check_spec(directory.path, spec, keyring, now) for spec in inventory.specs)
            return
        for name in sorted({path.stem for path in directory.path.glob("*.crt")} - set(AUTHORITIES)):
            yield _check_pair(name, CertKeyPair.load(directory.path, name), now)


def _check_spec(folder: Path, spec: CertificateSpec, keyring: Keyring, now: float) -> CheckResult:
    pair = CertKeyPair.load(folder, spec.name)
    reason = find_renewal_reason(pair, spec, keyring.format_authorities(spec.authority), now)
    return _check_pair(spec.name, pair, now)._replace(state=reason or VALID)


def _check_node(data_dir: Path, now: float) -> Iterator[CheckResult]:
    from orchestrator.daemon.joining.membership_file import CLIENT_CERT_NAME, FOLDER, KUBELET_CA_NAME

    for name in (CLIENT_CERT_NAME, KUBELET_CA_NAME):
        yield _check_pair(name, CertKeyPair.load(data_dir / FOLDER, name), now)


def _check_pair(name: str, pair: CertKeyPair | None, now: float) -> CheckResult:
    if pair is None or not is_intact(pair):
        return CheckResult(name, "", None, "is missing" if pair is None else "is damaged")
    not_before, not_after = read_validity(pair.certificate)
    state = "is not valid yet" if now < not_before else "has expired" if now >= not_after else VALID
    expires_at = None if not_after == NO_EXPIRY.timestamp() else not_after
    return CheckResult(name, read_subject(pair.certificate)[0], expires_at, state)


def _check_token_key(entry: KeyEntry) -> CheckResult:
    try:
        parse_token_key(entry.key.encode())
    except ValueError:
        return CheckResult(TOKENS, "", None, "is damaged")
    return CheckResult(TOKENS, "service accounts", None, VALID)


def _format_expiry(expires_at: float | None, now: float) -> str:
    return "-" if expires_at is None else f"{rfc3339(expires_at)[:10]} ({round((expires_at - now) / DAY_SECONDS)}d)"


def _build_document(result: CheckResult) -> dict[str, object]:
    expires = None if result.expires_at is None else rfc3339(result.expires_at)
    usable = result.state in USABLE_STATES
    return {"name": result.name, "subject": result.subject, "expires": expires, "state": result.state, "usable": usable}
