"""Sessions of the web page.

A caller of the API asks for a login link. The link works once and for a minute, and the page exchanges it for a session
token. The token contains the caller's own credential, encrypted, and each request authenticates that credential again.
A session therefore ends with its token, certificate or account.

The store has one empty key for each open session, and logging out deletes that key. The encryption key is derived from
the key for service account tokens, so a session survives restarts and works at each API server of the cluster.
"""

import base64
import hashlib
import secrets
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

import msgspec

from orchestrator.apimachinery import errors
from orchestrator.apiserver.authentication.authenticator import Unauthenticated
from orchestrator.apiserver.frontend_messages import Authenticate, SessionOpened
from orchestrator.apiserver.storage import StoreClient
from orchestrator.store.protocol import Change, Value

LINK_SECONDS = 60.0
SESSION_SECONDS = 12 * 3600.0
MAX_LINKS = 1000
"""The most unexpired login links. At the limit, a new link replaces the oldest link of the user who has the most."""
MAX_USER_SESSIONS = 100
"""The most open sessions of one user. At the limit, a new session ends the oldest."""
SESSION_TOKEN_PREFIX = "podium-session."
"""The prefix of session tokens, which distinguishes them from other tokens without parsing them."""
SESSION_KEYS = "websessions/"
"""The prefix of the keys in the store; a hash of the user's name and the session's id follow."""
NONCE_BYTES = 12


class Session(msgspec.Struct, frozen=True, array_like=True):
    """The content of a session token."""

    key: str
    expires: float
    credential: Authenticate


@dataclass(slots=True)
class LoginLink:
    """A login that waits for the page. ``owner`` is the authenticated user, also if that user impersonates another."""

    owner: str
    credential: Authenticate
    credential_expires: float
    expires: float
    tab: str | None = None
    """The secret of the browser tab that used the link; None while the link is unused."""
    opened: SessionOpened | None = None


class LoginLinks:
    """The unexpired login links of one API server, by their one-time codes."""

    def __init__(self) -> None:
        self._links: dict[str, LoginLink] = {}

    def issue_code(self, link: LoginLink, now: float) -> str:
        self._links = {code: other for code, other in self._links.items() if other.expires > now}
        if len(self._links) >= MAX_LINKS:
            [(busiest_owner, _)] = Counter(other.owner for other in self._links.values()).most_common(1)
            del self._links[next(code for code, other in self._links.items() if other.owner == busiest_owner)]
        new_code = secrets.token_urlsafe(32)
        self._links[new_code] = link
        return new_code

    def redeem_code(self, code: str, tab: str, now: float) -> LoginLink | None:
        """The link of a code; None if the code is unknown, used or too old.

        The tab that used a code may ask again, because browsers drop responses when the network changes.
        """
        link = self._links.get(code)
        if link is None or link.expires <= now:
            return None
        if link.tab is not None and not (tab and secrets.compare_digest(link.tab.encode(), tab.encode())):
            return None
        link.tab = tab
        return link

    def explain_refusal(self, code: str) -> str:
        """Why ``redeem_code`` has refused a code."""
        if (link := self._links.get(code)) is None:
            return "the login link is unknown to this server, or has expired"
        return f"the login link of {link.owner} " + ("has expired" if link.tab is None else "was already used")


class SessionRegistry:
    """Opens, finds and closes sessions. ``get_secret`` returns the current encryption key, whose rotation ends all
    sessions. If ``get_secret`` is None, the server has no key and nobody can log in."""

    def __init__(self, get_secret: Callable[[], bytes] | None, storage: StoreClient) -> None:
        self._get_secret = get_secret
        self._storage = storage

    async def open_session(self, link: LoginLink, user: str, now: float) -> SessionOpened:
        if self._get_secret is None:
            return SessionOpened(reason="the server has no key for web sessions")
        prefix = f"{SESSION_KEYS}{hashlib.sha256(link.owner.encode()).hexdigest()[:32]}/"
        expires = min(now + SESSION_SECONDS, link.credential_expires)
        session = Session(prefix + secrets.token_hex(16), expires, link.credential)
        lease = await self._storage.grant_lease(SESSION_SECONDS)
        await self._storage.commit([Change(session.key, (b"",), lease=lease)])
        oldest_first = sorted((await self._storage.range(prefix)).values, key=lambda value: value.mod_revision)
        for value in oldest_first[:-MAX_USER_SESSIONS]:
            await self._delete_key(value)
        return SessionOpened(_encrypt_session(session, self._get_secret()), user, expires)

    async def find_session(self, token: str, now: float) -> Session:
        """The open session of a token. Raises ``Unauthenticated``."""
        session = self._read_token(token)
        if session is None:
            raise Unauthenticated("the web session's token is damaged, or is not from the cluster's current key")
        if session.expires <= now:
            raise Unauthenticated("the web session has expired")
        if (await self._storage.get([session.key])).values[0] is None:
            raise Unauthenticated("the web session was closed by a logout, or by too many newer sessions")
        return session

    async def close_session(self, token: str) -> None:
        session = self._read_token(token)
        if session is not None and (value := (await self._storage.get([session.key])).values[0]) is not None:
            await self._delete_key(value)

    def _read_token(self, token: str) -> Session | None:
        if self._get_secret is None or not token.startswith(SESSION_TOKEN_PREFIX):
            return None
        return _decrypt_session(token, self._get_secret())

    async def _delete_key(self, value: Value) -> None:
        await self._storage.commit([Change(value.key, None)])
        with suppress(errors.StatusError):  # Another request has revoked the lease, or the lease expires by itself.
            await self._storage.revoke_lease(value.lease)


def _encrypt_session(session: Session, secret: bytes) -> str:
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    nonce = secrets.token_bytes(NONCE_BYTES)
    encrypted = AESGCM(secret).encrypt(nonce, msgspec.msgpack.encode(session), None)
    return SESSION_TOKEN_PREFIX + base64.urlsafe_b64encode(nonce + encrypted).decode().rstrip("=")


def _decrypt_session(token: str, secret: bytes) -> Session | None:
    from cryptography.exceptions import InvalidTag
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    try:
        data = base64.urlsafe_b64decode(token.removeprefix(SESSION_TOKEN_PREFIX) + "==")
        return msgspec.msgpack.decode(
            AESGCM(secret).decrypt(data[:NONCE_BYTES], data[NONCE_BYTES:], None), type=Session
        )
    except ValueError, InvalidTag, msgspec.DecodeError:
        return None
