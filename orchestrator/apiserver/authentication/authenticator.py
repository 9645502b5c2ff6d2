"""Authentication by client certificate or service account token, anonymous access, and groups for impersonation."""

import math
import ssl
import time
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any, Protocol

from actors import Clock
from orchestrator.apiserver.authentication.tokens import InvalidToken, TokenClaims, TokenSigner
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.client.protocol import Identity
from orchestrator.pki.system_time import read_system_time

ANONYMOUS = Identity("system:anonymous", ("system:unauthenticated",))
AUTHENTICATED = "system:authenticated"
NODES = "system:nodes"
ACCOUNTS = "system:serviceaccounts"
ACCOUNT_USER = "system:serviceaccount:"
UID_ATTRIBUTE = "1.3.6.1.4.1.57683.2"
"""The object identifier under which the subject of a client certificate has the user's UID."""


class Unauthenticated(Exception):
    """The credentials are invalid. The message appears only in a TokenReview; other callers just get 401.

    ``reason`` is the text for the log, by default the message. Neither may contain the token or a part of it.
    """

    def __init__(self, message: str, reason: str = "") -> None:
        super().__init__(message)
        self.reason = reason or message


def add_authenticated_group(user: str, groups: Sequence[str]) -> tuple[str, ...]:
    """The groups of a user who has logged in. An authenticator may declare its user unauthenticated."""
    is_decided = user == ANONYMOUS.user or AUTHENTICATED in groups or ANONYMOUS.groups[0] in groups
    return tuple(groups) if is_decided else (*groups, AUTHENTICATED)


def read_certificate_identity(subject: Mapping[str, Any]) -> Identity | None:
    """The identity in a verified client certificate: CN is the user, O the groups.

    ``subject`` is the result of ``ssl.SSLObject.getpeercert``.
    """
    user, groups, uids = "", [], []
    for relative in subject.get("subject") or ():
        for name, value in relative:
            if name == "commonName":
                user = value
            elif name == "organizationName":
                groups.append(value)
            elif name == UID_ATTRIBUTE:
                uids.append(value)
    if not user or len(uids) > 1 or not all(uids):
        return None
    since = _parse_certificate_time(subject["notBefore"]) if NODES in groups and "notBefore" in subject else 0.0
    return Identity(user, add_authenticated_group(user, groups), uids[0] if uids else "", since=since)


def get_certificate_seconds_left(certificate: Mapping[str, Any]) -> float:
    """The remaining validity of a client certificate. TLS checks it only once, and a connection can stay open.

    Like TLS, this function uses the machine's clock, even if the cluster's clock is virtual.
    """
    if "notAfter" not in certificate:
        return math.inf
    expiry = _parse_certificate_time(certificate["notAfter"])
    seconds_left = expiry - time.time()  # much faster, but a test may have moved this clock
    return seconds_left if seconds_left > 0 else expiry - read_system_time()


def describe_certificate(certificate: Mapping[str, Any]) -> str:
    identity = read_certificate_identity(certificate)
    return "the client certificate" + (f" of {identity.user}" if identity else "")


_parse_certificate_time = lru_cache(4096)(ssl.cert_time_to_seconds)


def build_service_account_identity(claims: TokenClaims) -> Identity:
    groups = (ACCOUNTS, f"{ACCOUNTS}:{claims.namespace}", AUTHENTICATED)
    extra = {"authentication.kubernetes.io/credential-id": [f"JTI={claims.id}"]}
    for key, value in (
        ("pod-name", claims.pod),
        ("pod-uid", claims.pod_uid),
        ("node-name", claims.node),
        ("node-uid", claims.node_uid),
    ):
        if value:
            extra[f"authentication.kubernetes.io/{key}"] = [value]
    return Identity(f"{ACCOUNT_USER}{claims.namespace}:{claims.account}", groups, claims.account_uid, extra)


TokenIdentity = tuple[Identity, tuple[str, ...]]
"""The identity behind a token, and the audiences it is good for."""


class TokenReader(Protocol):
    """Reads one kind of bearer tokens, which are good for the audiences of the API server."""

    async def authenticate(self, token: str) -> Identity | None:
        """The user of a token; None if the token is of another kind. Raises ``Unauthenticated``."""


class TokenReviewer(Protocol):
    """Reads bearer tokens that have audiences of their own."""

    async def authenticate(self, token: str, audiences: Sequence[str]) -> TokenIdentity | None:
        """The user of a token; None if the token is unknown. Raises ``Unauthenticated``."""


class TokenAuthenticator:
    """Reads service account tokens, and passes all other tokens to ``others``, which may be replaced, and then to
    ``webhook``.

    ``tokens`` None: there is no key, and every service account token is refused. ``audiences`` are those of the API
    server.
    """

    def __init__(
        self,
        tokens: TokenSigner | None,
        storage: StoreClient,
        clock: Clock,
        others: Sequence[TokenReader] = (),
        audiences: Sequence[str] = (),
        webhook: TokenReviewer | None = None,
    ) -> None:
        self._webhook = webhook
        self._tokens = tokens
        self._storage = storage
        self._clock = clock
        self.others = tuple(others)
        self._audiences = frozenset(audiences)

    async def authenticate(self, token: str, audiences: Sequence[str]) -> TokenIdentity:
        """Returns the identity behind a bearer token, and those of ``audiences`` for which the token is valid. Raises
        ``Unauthenticated``."""
        try:
            return await self._authenticate_service_account(token, audiences)
        except Unauthenticated as error:
            message = account_error = str(error)
        reasons = []
        server_audiences = tuple(audience for audience in audiences if audience in self._audiences)
        for reader in self.others if server_audiences else ():
            try:
                identity = await reader.authenticate(token)
            except Unauthenticated as error:
                message = str(error)
                reasons.append(error.reason)
            else:
                if identity is not None:
                    return identity, server_audiences
        try:
            if self._webhook is not None and (reviewed := await self._webhook.authenticate(token, audiences)):
                return reviewed
        except Unauthenticated as error:
            message = str(error)
            reasons.append(error.reason)
        claims = _read_unverified_claims(token)
        if self._tokens is not None and claims.get("iss") in self._tokens.issuers:
            reasons.insert(0, f"ServiceAccount token for {claims.get('sub')!r}: {account_error}")
        elif not reasons and "iss" in claims:
            reasons.append(f"the token's issuer {claims['iss']!r} is not configured")
        raise Unauthenticated(message, "; ".join(reasons) or "no authenticator knows the bearer token")

    async def _authenticate_service_account(self, token: str, audiences: Sequence[str]) -> TokenIdentity:
        if self._tokens is None:
            raise Unauthenticated("this server reads no tokens")
        try:
            claims = self._tokens.verify_token(token, self._clock.time())
        except InvalidToken as error:
            is_jwt = token.count(".") == 2
            raise Unauthenticated(f"[invalid bearer token, {error}]" if is_jwt else "invalid bearer token") from error
        valid_audiences = tuple(audience for audience in audiences if audience in claims.audiences)
        if not valid_audiences:
            raise Unauthenticated(
                f'[invalid bearer token, token audiences ["{" ".join(claims.audiences)}"] is invalid for the target '
                f'audiences ["{" ".join(audiences)}"]]'
            )
        await self._check_bound_objects(claims)
        return build_service_account_identity(claims), valid_audiences

    async def _check_bound_objects(self, claims: TokenClaims) -> None:
        """Check that the objects to which the token is bound still exist with the same uid. Raises
        ``Unauthenticated``."""
        namespace = claims.namespace
        bound = [(object_key("", "serviceaccounts", namespace, claims.account), claims.account_uid)]
        if claims.pod:
            # The node of the pod is for information. Only a token without a pod is bound to its node.
            bound.append((object_key("", "pods", namespace, claims.pod), claims.pod_uid))
        elif claims.node:
            bound.append((object_key("", "nodes", "", claims.node), claims.node_uid))
        if claims.secret:
            bound.append((object_key("", "secrets", namespace, claims.secret), claims.secret_uid))
        reply = await self._storage.get([key for key, _ in bound])
        for (key, uid), value in zip(bound, reply.values, strict=True):
            if value is None or to_encoded_object(value).decode_metadata().get("uid") != uid:
                reason = f"service account token has been invalidated: {key} is gone"
                raise Unauthenticated(f"[invalid bearer token, {reason}]")


def _read_unverified_claims(token: str) -> dict[str, Any]:
    """The claims of a JSON Web Token; none if the token has another format."""
    import jwt

    try:
        return jwt.decode(token, options={"verify_signature": False})
    except jwt.PyJWTError:
        return {}
