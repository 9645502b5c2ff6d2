"""Limits the memory of large lists, from the read of the store until the client has received them.

Only a few lists are built at a time. A built list shares its bytes with the other lists that are being sent, and what
it adds counts toward a budget. The initial objects of a watch are a list too.

The size of a list is unknown until it has been read. So a request that would have to wait first asks for the list on
the condition that it is small, and waits only if the API server refuses that.
"""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any

import msgspec

from orchestrator.apimachinery import errors
from orchestrator.apiserver.authorization.rbac import SUPERUSERS
from orchestrator.apiserver.http.encoding.list_cache import ListCacheEntry
from orchestrator.apiserver.http.limits.turns import WAIT_SECONDS
from orchestrator.apiserver.offloading import iter_slices
from orchestrator.client.protocol import ApiRequest, Identity, Response

SMALL_LIST_BYTES = 1024 * 1024
"""A list whose stored objects have at most this size never waits."""
SMALL_RESPONSE_BYTES = 2 * SMALL_LIST_BYTES
"""The size of a small list as JSON."""
MAX_BUILDS = 2
"""The most large lists that are built at a time. Each needs several times its size meanwhile."""
BUILD_SECONDS = 10.0
"""How long a list counts as being built. A slow conversion webhook must not block all other lists."""
MAX_USER_LIST_BYTES = 64 * 1024 * 1024
"""A user's large lists wait while the user's other lists, except the largest, hold this much."""
MAX_LIST_BYTES = 256 * 1024 * 1024
"""Large lists wait while the lists of several users hold this much."""


@dataclass(slots=True)
class _Shared:
    value: Any
    size: int
    holders: int = 0


@dataclass(slots=True, eq=False)
class ListClaim:
    """What one request uses of a ``ListMemory``, until ``ListMemory.release``."""

    identity: Identity
    added_bytes: int = 0
    """The bytes that no earlier list held, and the buffers."""
    buffer_bytes: int = 0
    held: list[_Shared] = field(default_factory=list)


class ListMemory:
    """The lists of one HTTP server. Waiting users take turns."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self.held_bytes = 0
        self._shared: dict[Any, _Shared] = {}
        self._builds: dict[ListClaim, asyncio.TimerHandle] = {}
        self._holders: dict[str, set[ListClaim]] = {}
        self._waiting: dict[str, deque[tuple[ListClaim, asyncio.Future[None]]]] = {}

    async def fetch_list(
        self,
        claim: ListClaim | None,
        ask: Callable[[ApiRequest], Awaitable[Response]],
        message: ApiRequest,
        entry: ListCacheEntry | None,
    ) -> Response:
        """Send a request with ``ask``, and with a ``claim`` only when its list has room. Raises TooManyRequests."""
        if claim is None:
            return await ask(message)
        if self._may_build(claim):
            self._begin_build(claim)
            return await ask(message)
        is_cached_large = entry is not None and entry.count_uncompressed_bytes() > SMALL_RESPONSE_BYTES
        response = await ask(_limit_to_small_list(message, is_conditional=not is_cached_large))
        if response.code != HTTPStatus.REQUEST_ENTITY_TOO_LARGE:
            return response
        await self.wait_for_build(claim)
        return await ask(message)

    async def wait_for_build(self, claim: ListClaim) -> None:
        """Wait until a large list may be built. Raises TooManyRequests."""
        user, admitted = claim.identity.user, self._loop.create_future()
        queue = self._waiting.setdefault(user, deque())
        queue.append((claim, admitted))
        self._admit_waiting()
        try:
            await asyncio.wait([admitted], timeout=WAIT_SECONDS)
        finally:
            if not admitted.done():
                queue.remove((claim, admitted))
                if not queue:
                    del self._waiting[user]
        if not admitted.done():
            raise errors.too_many_requests("too many large responses are being read, please try again later")

    async def hold[T](self, claim: ListClaim, values: list[T], measure: Callable[[T], int], buffer_bytes: int) -> None:
        """End the build, and replace ``values`` by equal ones that other lists hold. Small lists are not counted.

        ``buffer_bytes`` is the memory that sending takes besides the values.
        """
        if sum(map(measure, values)) > SMALL_LIST_BYTES:
            self._holders.setdefault(claim.identity.user, set()).add(claim)
            claim.added_bytes = claim.buffer_bytes = buffer_bytes
            self.held_bytes += buffer_bytes
            async for batch in iter_slices(values, measure):
                for value in batch:
                    self._share(claim, value, measure)
            values[:] = [shared.value for shared in claim.held]
        self._end_build(claim)

    def _share[T](self, claim: ListClaim, value: T, measure: Callable[[T], int]) -> None:
        if (shared := self._shared.get(value)) is None:
            shared = self._shared[value] = _Shared(value, measure(value))
            claim.added_bytes += shared.size
            self.held_bytes += shared.size
        shared.holders += 1
        claim.held.append(shared)

    def release(self, claim: ListClaim) -> None:
        """Give up all that ``claim`` uses. The second call does nothing."""
        if claim in (claims := self._holders.get(claim.identity.user, set())):
            claims.remove(claim)
            if not claims:
                del self._holders[claim.identity.user]
            self.held_bytes -= claim.buffer_bytes
            for shared in claim.held:
                shared.holders -= 1
                if not shared.holders:
                    del self._shared[shared.value]
                    self.held_bytes -= shared.size
            claim.held.clear()
        self._end_build(claim)

    def _may_build(self, claim: ListClaim) -> bool:
        """A single list may exceed every budget, so one user's lists keep no other user waiting."""
        if len(self._builds) >= MAX_BUILDS:
            return False
        sizes = [other.added_bytes for other in self._holders.get(claim.identity.user, ())]
        if sizes and sum(sizes) - max(sizes) >= MAX_USER_LIST_BYTES:
            return False
        if self.held_bytes < MAX_LIST_BYTES or SUPERUSERS in claim.identity.groups:
            return True
        return len(self._holders) < 2 and len(sizes) < 2

    def _begin_build(self, claim: ListClaim) -> None:
        self._builds[claim] = self._loop.call_later(BUILD_SECONDS, self._end_build, claim)

    def _end_build(self, claim: ListClaim) -> None:
        if (timer := self._builds.pop(claim, None)) is not None:
            timer.cancel()
        if self._waiting:
            self._admit_waiting()

    def _admit_waiting(self) -> None:
        while ready := [user for user, queue in self._waiting.items() if self._may_build(queue[0][0])]:
            queue = self._waiting.pop(ready[0])
            claim, admitted = queue.popleft()
            if queue:
                self._waiting[ready[0]] = queue
            self._begin_build(claim)
            admitted.set_result(None)


def _limit_to_small_list(message: ApiRequest, *, is_conditional: bool) -> ApiRequest:
    replace, options = msgspec.structs.replace, message.request.options
    options = replace(options, max_bytes=SMALL_LIST_BYTES, unless=options.unless if is_conditional else None)
    return replace(message, request=replace(message.request, options=options))
