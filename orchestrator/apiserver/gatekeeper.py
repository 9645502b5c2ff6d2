"""Authentication, impersonation and authorization of non-resource paths, for the requests of ``HttpDoor``."""

from __future__ import annotations

import msgspec

from actors import Clock
from orchestrator.apiserver.authentication.sessions import PREFIX, Sessions
from orchestrator.apiserver.authn import ANONYMOUS, Authenticator, Unauthenticated, groups_of_user
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.door_messages import (
    Authenticate,
    Authenticated,
    Authorize,
    Authorized,
    LinkMade,
    MakeLink,
    OpenSession,
    SessionOpened,
)
from orchestrator.apiserver.rbac import Attributes
from orchestrator.client.protocol import Identity

TOKEN_SECONDS = 10.0
"""How long a valid token is not verified again, as in kube-apiserver. A revoked one may be accepted for that long."""


class Gatekeeper:
    """If ``anonymous`` is true, requests without credentials are served as ``system:anonymous``. ``open_paths``, if
    given, limits anonymous access to those paths."""

    def __init__(
        self,
        authenticator: Authenticator,
        authorizer: Authorizer,
        sessions: Sessions,
        clock: Clock,
        audiences: tuple[str, ...],
        *,
        anonymous: bool,
        open_paths: frozenset[str] = frozenset(),
    ) -> None:
        self._sessions = sessions
        self._clock = clock
        self._authenticator = authenticator
        self._authorizer = authorizer
        self._audiences = audiences
        self._anonymous = anonymous
        self._open_paths = open_paths

    async def authenticate(self, message: Authenticate) -> Authenticated:
        """The caller's identity, or the impersonated identity if the caller is allowed to impersonate it."""
        who = await self._caller(message)
        if who is None or not message.as_user:
            remembered = who is not None and message.token and not message.token.startswith(PREFIX)
            return Authenticated(who, seconds=TOKEN_SECONDS if remembered else 0.0)
        who = msgspec.structs.replace(who, remote=True)
        for asked in _asked(message):
            if await self._authorizer.decide(who, asked) is None:
                return Authenticated(None, self._authorizer.denied(who, asked).status, who)
        groups = groups_of_user(message.as_user, message.as_groups)
        return Authenticated(Identity(message.as_user, groups, message.as_uid, message.as_extra), None, who)

    async def _caller(self, message: Authenticate) -> Identity | None:
        if message.certificate is not None:
            return message.certificate
        if message.token.startswith(PREFIX):
            return self._sessions.identity(message.token, self._clock.time())
        if message.token:
            try:
                return (await self._authenticator.identity(message.token, self._audiences))[0]
            except Unauthenticated:
                return None
        is_open = not self._open_paths or message.path in self._open_paths
        return ANONYMOUS if self._anonymous and is_open else None

    def make_link(self, message: MakeLink) -> LinkMade:
        return LinkMade(self._sessions.link(message.identity, self._clock.time()))

    def open_session(self, message: OpenSession) -> SessionOpened:
        opened = self._sessions.open(message.code, self._clock.time(), message.tab)
        return SessionOpened() if opened is None else SessionOpened(opened.token, opened.user, opened.expires)

    async def authorize_path(self, message: Authorize) -> Authorized:
        asked = Attributes(message.verb, path=message.path)
        if await self._authorizer.decide(message.identity, asked) is not None:
            return Authorized(None)
        return Authorized(self._authorizer.denied(message.identity, asked).status)


def _asked(message: Authenticate) -> list[Attributes]:
    """What an impersonation needs permission for: the user, each group, the uid and each extra value."""
    user = message.as_user
    if user.startswith("system:serviceaccount:") and user.count(":") == 3:
        _, _, namespace, name = user.split(":")
        asked = [Attributes("impersonate", "", "v1", "serviceaccounts", "", namespace, name)]
    else:
        asked = [Attributes("impersonate", "", "v1", "users", name=user)]
    asked.extend(Attributes("impersonate", "", "v1", "groups", name=group) for group in message.as_groups)
    group = "authentication.k8s.io"
    for key, values in message.as_extra.items():
        asked.extend(Attributes("impersonate", group, "v1", "userextras", key, name=value) for value in values)
    if message.as_uid:
        asked.append(Attributes("impersonate", group, "v1", "uids", name=message.as_uid))
    return asked
