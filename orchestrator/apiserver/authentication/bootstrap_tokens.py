"""Bootstrap tokens: ``id.secret``, stored in the Secret ``bootstrap-token-ID`` of ``kube-system``."""

import base64
import binascii
import hmac
import re
from collections.abc import Mapping

from actors import Clock
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.apiserver.authentication.authenticator import AUTHENTICATED, Unauthenticated
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.client.nodes.joining import CONTROL_PLANE_GROUP, TOKEN_HASH_FIELD, hash_secret
from orchestrator.client.protocol import Identity

TYPE = "bootstrap.kubernetes.io/token"
GROUP = "system:bootstrappers"
_match_token = re.compile(r"([a-z0-9]{6})\.([a-z0-9]{16})").fullmatch
_is_bootstrap_group = re.compile(r"system:bootstrappers:[a-z0-9:-]{0,255}[a-z0-9]").fullmatch


class BootstrapTokenReader:
    def __init__(self, storage: StoreClient, clock: Clock, *, on_etcd: bool = False) -> None:
        self._on_etcd = on_etcd
        self._storage = storage
        self._clock = clock

    async def authenticate(self, token: str) -> Identity | None:
        """The identity of a bootstrap token; None if the token is of another kind. Raises ``Unauthenticated``."""
        match = _match_token(token)
        if match is None:
            return None
        key = object_key("", "secrets", "kube-system", f"bootstrap-token-{match[1]}")
        value = (await self._storage.get([key])).values[0]
        if value is None or to_encoded_object(value).decode_metadata().get("deletionTimestamp"):
            raise _build_refusal("its Secret does not exist or is being deleted")
        secret = to_encoded_object(value).decode_rest()
        if secret.get("type") != TYPE:
            raise _build_refusal(f"its Secret does not have the type {TYPE}")
        data = decode_secret_data(secret.get("data") or {})
        identity = verify_bootstrap_token(match[1], match[2], data, self._clock.time())
        if self._on_etcd and CONTROL_PLANE_GROUP in identity.groups and "token-secret" in data:
            raise _build_refusal("it would admit members, but can be read in etcd")
        return identity


def decode_secret_data(data: Mapping[str, str]) -> dict[str, str]:
    """The data of a Secret as text. Raises ``Unauthenticated`` if a value is not text."""
    try:
        return {name: base64.b64decode(value).decode() for name, value in data.items()}
    except (binascii.Error, UnicodeDecodeError) as error:
        raise _build_refusal("its Secret has a value that is not text") from error


def verify_bootstrap_token(token_id: str, secret: str, data: Mapping[str, str], now: float) -> Identity:
    """Pure: the user of a token, from the text in its Secret. Raises ``Unauthenticated``."""
    stored_hash = data.get(TOKEN_HASH_FIELD) or hash_secret(data.get("token-secret", ""))
    secret_matches = hmac.compare_digest(stored_hash.encode(), hash_secret(secret).encode())
    if not secret_matches or data.get("token-id") != token_id:
        raise _build_refusal("it does not match its Secret")
    if data.get("usage-bootstrap-authentication") != "true":
        raise _build_refusal("its Secret does not set usage-bootstrap-authentication to true")
    if _has_expired(data.get("expiration", ""), now):
        raise _build_refusal(f"it expired at {data['expiration']}")
    groups = [group for group in data.get("auth-extra-groups", "").split(",") if group]
    if not all(map(_is_bootstrap_group, groups)):
        raise Unauthenticated(f"invalid bearer token, a group does not begin with {GROUP}:")
    return Identity(f"system:bootstrap:{token_id}", (GROUP, *sorted(set(groups)), AUTHENTICATED))


def _build_refusal(reason: str) -> Unauthenticated:
    """The reason omits the name of the Secret, which contains the first part of the token."""
    return Unauthenticated("invalid bearer token", f"bootstrap token: {reason}")


def _has_expired(text: str, now: float) -> bool:
    """Whether an expiry time has passed. A time that cannot be parsed counts as expired."""
    try:
        return bool(text) and parse_time(text) <= now
    except ValueError:
        return True
