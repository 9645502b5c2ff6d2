"""Authentication, impersonation and web logins, for the requests of ``HttpServer``."""

import math

import msgspec

from actors import Clock
from orchestrator.apimachinery import errors
from orchestrator.apiserver.authentication.authenticator import (
    ANONYMOUS,
    TokenAuthenticator,
    Unauthenticated,
)
from orchestrator.apiserver.authentication.bootstrap_tokens import GROUP as BOOTSTRAPPERS
from orchestrator.apiserver.authentication.impersonation import (
    Impersonation,
    iter_constrained_impersonations,
    plan_unconstrained_impersonation,
)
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
    """Authenticates HTTP requests and checks impersonation.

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
        try:
            caller = await self._identify_caller(message)
        except Unauthenticated as error:
            return Authenticated(None, reason=error.reason)
        if caller.identity is None or not message.as_user:
            return caller
        identity = msgspec.structs.replace(caller.identity, remote=True)
        impersonator = caller.impersonator or identity
        unconstrained = plan_unconstrained_impersonation(message)
        missing_permission = await self._find_missing_permission(identity, unconstrained)
        if missing_permission is None:
            return Authenticated(unconstrained.identity, None, impersonator)
        for constrained in iter_constrained_impersonations(identity, message):
            if await self._find_missing_permission(identity, constrained) is None:
                return Authenticated(constrained.identity, None, impersonator)
        return Authenticated(None, self._authorizer.forbidden(identity, missing_permission).status, impersonator)

    async def _find_missing_permission(
        self, caller: Identity, impersonation: Impersonation
    ) -> RequestAttributes | None:
        for permission in impersonation.permissions:
            if await self._authorizer.prefetch_and_decide(caller, permission) is None:
                return permission
        return None

    async def _identify_caller(self, message: Authenticate) -> Authenticated:
        if message.certificate is not None:
            return Authenticated(message.certificate)
        if message.token.startswith(SESSION_TOKEN_PREFIX):
            session = await self._sessions.find_session(message.token, self._clock.time())
            caller = await self.authenticate(session.credential)
            if caller.identity is None:
                raise Unauthenticated(f"the credential of a web session: {_describe_refusal(caller)}")
            return Authenticated(caller.identity, impersonator=caller.impersonator)
        if self._node_recovery is not None and message.token.startswith(RECOVERY_TOKEN_PREFIX):
            # The result depends on the path, so it must not be cached.
            return Authenticated(await self._node_recovery.authenticate(message.token, message.path))
        if message.token:
            identity, _ = await self._authenticator.authenticate(message.token, self._audiences)
            return Authenticated(identity, seconds=TOKEN_SECONDS)
        is_open = not self._open_paths or message.path in self._open_paths
        if not (self._anonymous and is_open):
            raise Unauthenticated("no bearer token or client certificate names a user, and anonymous access is off")
        return Authenticated(ANONYMOUS)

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
        if credential.token.startswith(SESSION_TOKEN_PREFIX):
            try:
                parent = await self._sessions.find_session(credential.token, now)
            except Unauthenticated:
                return LinkMade("", errors.unauthorized().status)
            if credential.as_user:
                return LinkMade("", errors.status(403, "Forbidden", "a web session cannot log in another user").status)
            link.opened = SessionOpened(credential.token, caller.identity.user, parent.expires)
        return LinkMade(self._links.issue_code(link, now))

    async def open_session(self, message: OpenSession) -> SessionOpened:
        now = self._clock.time()
        link = self._links.redeem_code(message.code, message.tab, now)
        if link is None:
            return SessionOpened(reason=self._links.explain_refusal(message.code))
        if link.credential_expires <= now:
            return SessionOpened(reason=f"the credential of a login link: the certificate of {link.owner} has expired")
        caller = await self.authenticate(link.credential)
        if (identity := caller.identity) is None:
            return SessionOpened(reason=f"the credential of a login link: {_describe_refusal(caller)}")
        if link.opened is None:
            link.opened = await self._sessions.open_session(link, identity.user, now)
        return link.opened

    async def close_session(self, message: CloseSession) -> None:
        await self._sessions.close_session(message.token)


def _describe_refusal(caller: Authenticated) -> str:
    return caller.reason if caller.status is None else str(caller.status["message"])
