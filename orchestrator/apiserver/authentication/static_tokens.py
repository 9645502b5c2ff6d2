"""The static bearer tokens of ``--token-auth-file``."""

import csv
import hashlib
from collections.abc import Mapping
from pathlib import Path

from orchestrator.api.files.syntax import FileSyntaxError, decode_text
from orchestrator.apiserver.authentication.authenticator import add_authenticated_group
from orchestrator.client.protocol import Identity


class StaticTokenReader:
    """Looks tokens up by their hash, so that the time of a lookup reveals nothing about a valid token."""

    def __init__(self, identities: Mapping[str, Identity]) -> None:
        self._identities = {_hash_token(token): identity for token, identity in identities.items()}

    async def authenticate(self, token: str) -> Identity | None:
        return self._identities.get(_hash_token(token))


def load_static_tokens(path: Path) -> StaticTokenReader:
    """Read a CSV file with the columns token, user name, UID and, optionally, groups. Raises ``ValueError``."""
    try:
        rows = list(csv.reader(decode_text(path.read_bytes()).splitlines(), strict=True))
    except OSError as error:
        raise ValueError(f"cannot read {path}: {error.strerror}") from error
    except (csv.Error, FileSyntaxError) as error:
        raise ValueError(f"{path} is not a CSV file: {error}") from error
    identities = {}
    for number, row in enumerate(rows, 1):
        if 0 < len(row) < 3:
            raise ValueError(f"{path}, line {number}: expected a token, a user name and a UID, separated by commas")
        if row and row[0]:
            groups = [group for group in row[3].split(",") if group] if len(row) > 3 else []
            identities[row[0]] = Identity(row[1], add_authenticated_group(row[1], groups), row[2])
    return StaticTokenReader(identities)


def _hash_token(token: str) -> bytes:
    return hashlib.sha256(token.encode(errors="replace")).digest()
