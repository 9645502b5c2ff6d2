"""Finds the credentials for an image in the configuration format of the ``docker`` command. Pure.

Pull secrets have this format too. The matching rules are those of Kubernetes:
kubernetes.io/docs/concepts/containers/images/#config-json.
"""

import base64
import json
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.runtime.runtime import Login

HUB = "index.docker.io"
HUB_NAMES = (HUB, "docker.io", "registry-1.docker.io")
SECRET_KEYS = {"kubernetes.io/dockerconfigjson": ".dockerconfigjson", "kubernetes.io/dockercfg": ".dockercfg"}
"""The key of the configuration in a Secret, by its type."""


class CredentialEntry(NamedTuple):
    """The credentials for all images below ``scope``, a registry that may be followed by a path."""

    scope: str
    login: Login


def registry_of(image: str) -> str:
    """The registry's host and port; ``index.docker.io`` for images that name none."""
    first, slash, _ = image.partition("/")
    if not slash or not ("." in first or ":" in first or first == "localhost") or first in HUB_NAMES:
        return HUB
    return first


def read_pull_secret(secret: Object) -> list[CredentialEntry]:
    """Read the credentials in a pull secret. Raises ``ValueError`` for another Secret or unusable contents."""
    kind = secret.get("type") or ""
    key = SECRET_KEYS.get(kind)
    if key is None:
        raise ValueError(f"expected the type {' or '.join(SECRET_KEYS)}, found {kind!r}")
    try:
        document = json.loads(base64.b64decode((secret.get("data") or {}).get(key) or ""))
    except ValueError as failure:
        raise ValueError(f"its key {key} is not JSON") from failure
    return read_logins(document.get("auths") if key == ".dockerconfigjson" else document)


def read_logins(auths: Any) -> list[CredentialEntry]:
    """The credentials in ``auths`` of a configuration. Entries without a user, as a helper leaves them, are skipped."""
    entries = []
    for scope, fields in (auths if isinstance(auths, dict) else {}).items():
        login = _parse_login(fields if isinstance(fields, dict) else {})
        if login is not None:
            entries.append(CredentialEntry(_normalize_scope(scope), login))
    return entries


def _parse_login(fields: dict[str, Any]) -> Login | None:
    username, password = str(fields.get("username") or ""), str(fields.get("password") or "")
    if fields.get("auth"):
        try:
            username, _, password = base64.b64decode(fields["auth"] + "==").decode().partition(":")
        except (TypeError, ValueError) as failure:
            raise ValueError("expected base64 of user:password as auth") from failure
        password = password.strip("\0")  # as the docker command does
    token = str(fields.get("identitytoken") or "")
    return Login(username, password, token) if username or token else None


def _normalize_scope(text: str) -> str:
    """Normalize the registry of an entry: ``https://index.docker.io/v1/`` becomes ``index.docker.io``, for example."""
    host, _, path = text.partition("://")[2].partition("/") if "://" in text else text.partition("/")
    for version in ("v1", "v2"):
        path = path.removeprefix(f"{version}/") if path != version else ""
    host = HUB if host in HUB_NAMES else host
    return f"{host}/{path}".rstrip("/")


def logins_for_image(image: str, entries: list[CredentialEntry]) -> list[Login]:
    """The credentials for an image, those of the longest path first."""
    registry = registry_of(image)
    path = (
        image.partition("/")[2]
        if image.startswith((f"{registry}/", *(f"{hub_name}/" for hub_name in HUB_NAMES)))
        else image
    )
    matching_entries = [entry for entry in entries if _is_in_scope(entry.scope, registry, path)]
    return [entry.login for entry in sorted(matching_entries, key=lambda entry: entry.scope, reverse=True)]


def _is_in_scope(scope: str, registry: str, path: str) -> bool:
    """Whether an image is within a scope, whose host may have wildcards within its labels, such as
    ``*.example.com``."""
    host, _, folder = scope.partition("/")
    patterns, names = host.split("."), registry.split(".")
    host_matches = len(patterns) == len(names) and all(map(fnmatchcase, names, patterns, strict=True))
    return host_matches and path.startswith(folder)
