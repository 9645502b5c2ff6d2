"""Authentication, impersonation and authorization of non-resource paths, for the requests of ``HttpServer``."""

from __future__ import annotations

import math

import msgspec

from actors import Clock
from orchestrator.apimachinery import errors
from orchestrator.apiserver.authentication.authenticator import (
    ANONYMOUS,
    TokenAuthenticator,
    Unauthenticated,
    impersonated_groups,
)
from orchestrator.apiserver.authentication.bootstrap_tokens import GROUP as BOOTSTRAPPERS
from orchestrator.apiserver.authentication.node_recovery import NodeRecoveryAuthenticator
from orchestrator.apiserver.authentication.sessions import (
    LINK_SECONDS,
    SESSION_TOKEN_PREFIX,
    LoginLink,
    LoginLinks,
    SessionRegistry,
)
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.frontend_messages import (
    Authenticate,
    Authenticated,
    Authorize,
    Authorized,
    CloseSession,
    LinkMade,
    MakeLink,
    OpenSession,
    SessionOpened,
)
from orchestrator.client.protocol import Identity
from orchestrator.pki.recovery import TOKEN_PREFIX as RECOVERY_TOKEN_PREFIX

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
        sessions: SessionRegistry,
        clock: Clock,
        audiences: tuple[str, ...],
        *,
        anonymous: bool,
        open_paths: frozenset[str] = frozenset(),
        node_recovery: NodeRecoveryAuthenticator | None = None,
    ) -> None:
        self._node_recovery = node_recovery
        self._sessions = sessions
        self._links = LoginLinks()
        self._clock = clock
        self._authenticator = authenticator
        self._authorizer = authorizer
        self._audiences = audiences
        self._anonymous = anonymous
        self._open_paths = open_paths

    async def authenticate(self, message: Authenticate) -> Authenticated:
        """The caller's identity, or the impersonated identity if the caller is allowed to impersonate it."""
        caller = await self._identify_caller(message)
        if caller.identity is None or not message.as_user:
            return caller
        identity = msgspec.structs.replace(caller.identity, remote=True)
        impersonator = caller.impersonator or identity
        for attributes in _list_impersonation_attributes(message):
            if await self._authorizer.prefetch_and_decide(identity, attributes) is None:
                return Authenticated(None, self._authorizer.forbidden(identity, attributes).status, impersonator)
        groups = impersonated_groups(message.as_user, message.as_groups)
        return Authenticated(Identity(message.as_user, groups, message.as_uid, message.as_extra), None, impersonator)

    async def _identify_caller(self, message: Authenticate) -> Authenticated:
        if message.certificate is not None:
            return Authenticated(message.certificate)
        if message.token.startswith(SESSION_TOKEN_PREFIX):
            session = await self._sessions.find_session(message.token, self._clock.time())
            caller = Authenticated(None) if session is None else await self.authenticate(session.credential)
            return Authenticated(caller.identity, impersonator=caller.impersonator if caller.identity else None)
        if self._node_recovery is not None and message.token.startswith(RECOVERY_TOKEN_PREFIX):
            # The result depends on the path, so it must not be cached.
            return Authenticated(await self._node_recovery.authenticate(message.token, message.path))
        if message.token:
            try:
                identity, _ = await self._authenticator.authenticate(message.token, self._audiences)
            except Unauthenticated:
                return Authenticated(None)
            return Authenticated(identity, seconds=TOKEN_SECONDS)
        is_open = not self._open_paths or message.path in self._open_paths
        return Authenticated(ANONYMOUS if self._anonymous and is_open else None)

    async def issue_login_link(self, message: MakeLink) -> LinkMade:
        """Issue a link for the caller's credential. The link of a session leads to that same session."""
        credential, now = message.credential or Authenticate(message.identity), self._clock.time()
        caller = await self.authenticate(credential)
        owner = caller.impersonator or caller.identity
        if owner is None or caller.identity is None:
            return LinkMade("", errors.unauthorized().status)
        if BOOTSTRAPPERS in owner.groups:
            return LinkMade("", errors.status(403, "Forbidden", "a bootstrap token cannot open a web session").status)
        valid_seconds = math.inf if message.valid_seconds is None else message.valid_seconds
        link = LoginLink(owner.user, credential, now + valid_seconds, now + LINK_SECONDS)
        if (parent := await self._sessions.find_session(credential.token, now)) is not None:
            if credential.as_user:
                return LinkMade("", errors.status(403, "Forbidden", "a web session cannot log in another user").status)
            link.opened = SessionOpened(credential.token, caller.identity.user, parent.expires)
        return LinkMade(self._links.issue_code(link, now))

    async def open_session(self, message: OpenSession) -> SessionOpened:
        now = self._clock.time()
        link = self._links.redeem_code(message.code, message.tab, now)
        if link is None or link.credential_expires <= now:
            return SessionOpened()
        identity = (await self.authenticate(link.credential)).identity
        if identity is None:
            return SessionOpened()
        if link.opened is None:
            link.opened = await self._sessions.open_session(link, identity.user, now)
        return link.opened

    async def close_session(self, message: CloseSession) -> None:
        await self._sessions.close_session(message.token)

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
