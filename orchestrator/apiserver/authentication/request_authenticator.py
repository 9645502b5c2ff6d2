"""Authentication, impersonation and authorization of non-resource paths, for the requests of ``HttpServer``."""

from __future__ import annotations

import msgspec

from actors import Clock
from orchestrator.apiserver.authentication.authenticator import (
    ANONYMOUS,
    TokenAuthenticator,
    Unauthenticated,
    impersonated_groups,
)
from orchestrator.apiserver.authentication.sessions import SESSION_TOKEN_PREFIX, SessionIssuer
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.frontend_messages import (
    Authenticate,
    Authenticated,
    Authorize,
    Authorized,
    LinkMade,
    MakeLink,
    OpenSession,
    SessionOpened,
)
from orchestrator.client.protocol import Identity

TOKEN_SECONDS = 10.0
"""How long a valid token is not verified again, as in kube-apiserver. A revoked one may be accepted for that long."""


class RequestAuthenticator:
    """Authenticates HTTP requests, checks impersonation and authorizes non-resource paths.

    If ``anonymous`` is true, requests without credentials are served as ``system:anonymous``. ``open_paths``, if given,
    limits anonymous access to those paths.
    """

    def __init__(
        self,
        authenticator: TokenAuthenticator,
        authorizer: Authorizer,
        sessions: SessionIssuer,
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
        identity = await self._identify_caller(message)
        if identity is None or not message.as_user:
            cacheable = identity is not None and message.token and not message.token.startswith(SESSION_TOKEN_PREFIX)
            return Authenticated(identity, seconds=TOKEN_SECONDS if cacheable else 0.0)
        identity = msgspec.structs.replace(identity, remote=True)
        for attributes in _list_impersonation_attributes(message):
            if await self._authorizer.prefetch_and_decide(identity, attributes) is None:
                return Authenticated(None, self._authorizer.forbidden(identity, attributes).status, identity)
        groups = impersonated_groups(message.as_user, message.as_groups)
        return Authenticated(Identity(message.as_user, groups, message.as_uid, message.as_extra), None, identity)

    async def _identify_caller(self, message: Authenticate) -> Identity | None:
        if message.certificate is not None:
            return message.certificate
        if message.token.startswith(SESSION_TOKEN_PREFIX):
            return self._sessions.verify_token(message.token, self._clock.time())
        if message.token:
            try:
                return (await self._authenticator.authenticate(message.token, self._audiences))[0]
            except Unauthenticated:
                return None
        is_open = not self._open_paths or message.path in self._open_paths
        return ANONYMOUS if self._anonymous and is_open else None

    def issue_login_link(self, message: MakeLink) -> LinkMade:
        return LinkMade(self._sessions.issue_login_code(message.identity, self._clock.time()))

    def open_session(self, message: OpenSession) -> SessionOpened:
        opened = self._sessions.redeem_login_code(message.code, self._clock.time(), message.tab)
        return SessionOpened() if opened is None else SessionOpened(opened.token, opened.user, opened.expires)

    async def authorize_path(self, message: Authorize) -> Authorized:
        attributes = RequestAttributes(message.verb, path=message.path)
        if await self._authorizer.prefetch_and_decide(message.identity, attributes) is not None:
            return Authorized(None)
        return Authorized(self._authorizer.forbidden(message.identity, attributes).status)


def _list_impersonation_attributes(message: Authenticate) -> list[RequestAttributes]:
    """What an impersonation needs permission for: the user, each group, the uid and each extra value."""
    user = message.as_user
    if user.startswith("system:serviceaccount:") and user.count(":") == 3:
        _, _, namespace, name = user.split(":")
        attributes = [RequestAttributes("impersonate", "", "v1", "serviceaccounts", "", namespace, name)]
    else:
        attributes = [RequestAttributes("impersonate", "", "v1", "users", name=user)]
    attributes.extend(RequestAttributes("impersonate", "", "v1", "groups", name=group) for group in message.as_groups)
    group = "authentication.k8s.io"
    for key, values in message.as_extra.items():
        attributes.extend(
            RequestAttributes("impersonate", group, "v1", "userextras", key, name=value) for value in values
        )
    if message.as_uid:
        attributes.append(RequestAttributes("impersonate", group, "v1", "uids", name=message.as_uid))
    return attributes
