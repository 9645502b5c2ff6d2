"""Enters the API server's warnings, and the permissions that an operator lacks, into a cluster's record."""

import re
from collections.abc import Callable, Iterable
from functools import lru_cache

from actors import Ref
from orchestrator.api.custom.definition import build_deprecation_warning
from orchestrator.api.schema import load_schema
from orchestrator.apiserver.http.deprecations import get_deprecation_warning
from orchestrator.client.cache import Cache
from orchestrator.client.client import decode_status
from orchestrator.client.protocol import ClientRequest, Request, Response, Target
from orchestrator.client.transport import Subscription, Transport
from orchestrator.client.view import View
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.embedding.injection.active_faults import READ_VERBS
from orchestrator.kubelet.runtime.notices import MAX_TEXT_CHARACTERS, Cause, RunRecord
from orchestrator.store.protocol import WatchFrame

MISSING_PERMISSION = re.compile(
    r'cannot \w+ resource "[^"]*" in API group "[^"]*"( in the namespace "[^"]*"| at the cluster scope)?'
    r"|is attempting to grant RBAC permissions not currently held"
)


class ResponseNotices:
    def __init__(self, get_record: Callable[[], RunRecord]) -> None:
        self._get_record = get_record
        self.definitions: Cache | None = None
        """The cluster's CustomResourceDefinitions."""
        self.program_writes = 0
        """How many writes the program has sent by mailbox. A batch counts as one."""
        self.operator_users: set[str] = set()
        """The ServiceAccounts as which operators run. A test may well expect that another user is refused."""

    def record_response(self, user: str, request: Request, response: Response) -> None:
        """For a request by mailbox, whose response lacks the warning about a deprecated API."""
        target = request.target
        if response.code == 403:
            self.record_refusal(user, str(decode_status(response).get("message", "")))
        elif response.code < 400:
            deprecation = _find_built_in_deprecation(target.group, target.version, target.resource)
            if deprecation is None:
                deprecation = self._find_custom_deprecation(target)
            if deprecation or response.warnings:
                self.record_warnings(target, (deprecation, *response.warnings))

    def record_warnings(self, target: Target, warnings: Iterable[str]) -> None:
        for warning in filter(None, warnings):
            subject = f"{target.resource}/{target.name}".rstrip("/")[: MAX_TEXT_CHARACTERS // 2]
            self._get_record().add(Cause.WARNING, f"{subject}: {warning}"[: MAX_TEXT_CHARACTERS + 1])

    def record_refusal(self, user: str, message: str) -> None:
        if user in self.operator_users and (match := MISSING_PERMISSION.search(message)):
            account = user.removeprefix("system:serviceaccount:").replace(":", "/")
            self._get_record().add(Cause.PERMISSION, f"{account} {match[0]}")

    def _find_custom_deprecation(self, target: Target) -> str:
        cache = self.definitions
        definition = None if cache is None else cache.get_key(f"{target.resource}.{target.group}")
        return definition.memoize(_list_deprecations).get(target.version, "") if definition else ""


@lru_cache(maxsize=256)
def _find_built_in_deprecation(group: str, version: str, plural: str) -> str | None:
    """None if the kind is not built in."""
    resource = load_schema().resource(group, version, plural)
    return None if resource is None else get_deprecation_warning(resource)


def _list_deprecations(definition: View) -> dict[str, str]:
    spec = definition.spec
    return {version["name"]: build_deprecation_warning(spec, version) for version in spec["versions"]}


class NoticingTransport:
    """Records the warnings about the program's own writes."""

    def __init__(self, inner: Transport, notices: ResponseNotices) -> None:
        self._inner = inner
        self._notices = notices

    @property
    def server(self) -> Ref[ClientRequest] | None:
        return self._inner.server

    @property
    def may_fall_silent(self) -> bool:
        return self._inner.may_fall_silent

    async def request(self, request: Request) -> Response:
        response = await self._inner.request(request)
        if request.verb not in READ_VERBS:
            self._notices.program_writes += 1
            self._notices.record_response(ADMIN_IDENTITY.user, request, response)
        return response

    async def batch(self, requests: list[Request]) -> list[Response]:
        responses = await self._inner.batch(requests)
        self._notices.program_writes += 1
        for request, response in zip(requests, responses, strict=True):
            if response.warnings:
                self._notices.record_warnings(request.target, response.warnings)
        return responses

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> Subscription:
        return await self._inner.watch(request, subscriber, tag)

    async def close(self) -> None:
        await self._inner.close()
