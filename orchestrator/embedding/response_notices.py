"""Enters the API server's warnings, and the permissions that an operator lacks, into a cluster's record."""

import re
from collections.abc import Callable, Iterable

from actors import Ref
from orchestrator.api.custom.definition import build_deprecation_warning
from orchestrator.api.schema import load_schema
from orchestrator.apiserver.http.deprecations import get_deprecation_warning
from orchestrator.client.client import decode_status
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS
from orchestrator.client.protocol import ClientRequest, Request, Response, Target
from orchestrator.client.transport import Subscription, Transport
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.embedding.injection.active_faults import READ_VERBS
from orchestrator.kubelet.runtime.notices import MAX_TEXT_CHARACTERS, Cause, RunRecord
from orchestrator.store.protocol import WatchFrame

MISSING_PERMISSION = re.compile(
    r'cannot \w+ resource "[^"]*" in API group "[^"]*"( in the namespace "[^"]*"| at the cluster scope)?'
    r"|is attempting to grant RBAC permissions not currently held"
)


class ResponseNotices:
    def __init__(self, get_record: Callable[[], RunRecord], get_informers: Callable[[], Informers]) -> None:
        self._get_record = get_record
        self._get_informers = get_informers
        self.operator_users: set[str] = set()
        """The ServiceAccounts as which operators run. A test may well expect that another user is refused."""

    async def record_response(self, user: str, request: Request, response: Response) -> None:
        """For a request by mailbox, whose response lacks the warning about a deprecated API."""
        if response.code == 403:
            self.record_refusal(user, str(decode_status(response).get("message", "")))
        elif response.code < 400:
            self.record_warnings(request.target, (await self._find_deprecation(request.target), *response.warnings))

    def record_warnings(self, target: Target, warnings: Iterable[str]) -> None:
        for warning in filter(None, warnings):
            subject = f"{target.resource}/{target.name}".rstrip("/")
            self._get_record().add(Cause.WARNING, f"{subject}: {warning}"[: MAX_TEXT_CHARACTERS + 1])

    def record_refusal(self, user: str, message: str) -> None:
        if user in self.operator_users and (match := MISSING_PERMISSION.search(message)):
            account = user.removeprefix("system:serviceaccount:").replace(":", "/")
            self._get_record().add(Cause.PERMISSION, f"{account} {match[0]}")

    async def _find_deprecation(self, target: Target) -> str:
        if (resource := load_schema().resource(target.group, target.version, target.resource)) is not None:
            return get_deprecation_warning(resource)
        definitions = await self._get_informers().cache(CUSTOMRESOURCEDEFINITIONS)
        if (definition := definitions.get_key(f"{target.resource}.{target.group}")) is None:
            return ""
        versions = (version for version in definition.spec["versions"] if version["name"] == target.version)
        return build_deprecation_warning(definition.spec, next(versions, {}))


class NoticingTransport:
    """Records the warnings about the program's own writes, as long as ``is_wanted``."""

    def __init__(self, inner: Transport, notices: ResponseNotices, is_wanted: Callable[[], bool]) -> None:
        self._inner = inner
        self._notices = notices
        self._is_wanted = is_wanted

    @property
    def server(self) -> Ref[ClientRequest] | None:
        return self._inner.server

    @property
    def may_fall_silent(self) -> bool:
        return self._inner.may_fall_silent

    async def request(self, request: Request) -> Response:
        response = await self._inner.request(request)
        if request.verb not in READ_VERBS and self._is_wanted():
            await self._notices.record_response(ADMIN_IDENTITY.user, request, response)
        return response

    async def batch(self, requests: list[Request]) -> list[Response]:
        responses = await self._inner.batch(requests)
        for request, response in zip(requests, responses, strict=True):
            if response.warnings and self._is_wanted():
                self._notices.record_warnings(request.target, response.warnings)
        return responses

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> Subscription:
        return await self._inner.watch(request, subscriber, tag)

    async def close(self) -> None:
        await self._inner.close()
