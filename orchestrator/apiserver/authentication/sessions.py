"""Logins of the web page.

A caller of the API asks for a link. It works once and for a minute; the page exchanges it for a token, which
authenticates the same identity. Nothing is stored: the token is signed with a key that is derived from the server's
key for service account tokens, so it survives restarts and works at each API server of the cluster.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable
from dataclasses import dataclass

import msgspec

from orchestrator.client.protocol import Identity

LINK_SECONDS = 60.0
SESSION_SECONDS = 12 * 3600.0
ACCOUNT_SESSION_SECONDS = 3600.0
"""The lifetime of a ServiceAccount's session, equal to that of its own tokens. Deleting the account does not end it."""
MAX_LINKS = 1000
"""The maximum number of unexpired login links. At the limit, a new link replaces the oldest."""
SESSION_TOKEN_PREFIX = "podium-session."
"""The prefix of session tokens, which distinguishes them from other tokens without parsing them."""
ALGORITHM = "HS256"


@dataclass(frozen=True, slots=True)
class OpenedSession:
    token: str
    user: str
    expires: float


class SessionIssuer:
    """Issues login links and session tokens. If ``secret`` is None, the server has no key and nobody can log in.

    ``secret`` may be a function that returns the current secret.
    """

    def __init__(self, secret: bytes | Callable[[], bytes] | None) -> None:
        self._secret_source = secret
        self._links: dict[str, tuple[Identity, float, str]] = {}
        """For each one-time login code, oldest first: its user, when it expires, and the tab that used it."""

    @property
    def _secret(self) -> bytes | None:
        return self._secret_source() if callable(self._secret_source) else self._secret_source

    def issue_login_code(self, identity: Identity, now: float) -> str:
        """Issues a one-time login code for ``identity``, which ``redeem_login_code`` exchanges for a session."""
        for code in [code for code, (_, end, _) in self._links.items() if end <= now]:
            del self._links[code]
        while len(self._links) >= MAX_LINKS:
            del self._links[next(iter(self._links))]
        new_code = secrets.token_urlsafe(32)
        self._links[new_code] = identity, now + LINK_SECONDS, ""
        return new_code

    def redeem_login_code(self, code: str, now: float, tab: str = "") -> OpenedSession | None:
        """Exchange a code for a session. None: it is unknown, used or too old.

        ``tab`` is a secret of the browser's tab, which may ask again: browsers drop responses when the network changes.
        """
        identity, end, first_tab = self._links.get(code, (None, 0.0, ""))
        if identity is None or end <= now or self._secret is None:
            return None
        if first_tab and not secrets.compare_digest(first_tab.encode(), tab.encode()):
            return None
        if tab:
            self._links[code] = identity, end, tab
        else:
            del self._links[code]
        import jwt

        account = identity.user.startswith("system:serviceaccount:")
        expires = now + (ACCOUNT_SESSION_SECONDS if account else SESSION_SECONDS)
        body = {
            "sub": identity.user,
            "exp": int(expires),
            "groups": identity.groups,
            "uid": identity.uid,
            "extra": identity.extra,
        }
        return OpenedSession(SESSION_TOKEN_PREFIX + jwt.encode(body, self._secret, ALGORITHM), identity.user, expires)

    def verify_token(self, token: str, now: float) -> Identity | None:
        """The identity behind the token of a session; None if it is invalid or has expired."""
        import jwt

        if self._secret is None:
            return None
        try:
            body = jwt.decode(
                token.removeprefix(SESSION_TOKEN_PREFIX),
                self._secret,
                [ALGORITHM],
                options={"verify_exp": False, "require": ["exp"]},
            )
            if body["exp"] <= now:
                return None
            return msgspec.convert([body["sub"], body["groups"], body["uid"], body["extra"]], Identity)
        except (jwt.PyJWTError, msgspec.ValidationError, KeyError):
            return None
