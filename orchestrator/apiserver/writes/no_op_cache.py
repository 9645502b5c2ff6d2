"""Remembers the requests that changed nothing, because GitOps tools and operators repeat such requests all day.

The stages of a cacheable plan (``WritePlan.caches_no_ops``) compute their result from the request, the caller, the
stored object and the mirrored settings. While none of these changes, the result stays the same, so a repeated request
skips the stages. Authorization, flow control and auditing are no stages, and apply to every request.
"""

from __future__ import annotations

import hashlib
from typing import NamedTuple

import msgspec

from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.apiserver.writes.write import Write

MAX_NO_OPS = 32_768
"""The most requests that are remembered, about 400 bytes each. The oldest entry is evicted first."""
MAX_WARNING_CHARACTERS = 1024
"""A request with longer warnings is not remembered."""

_encode = msgspec.msgpack.Encoder().encode


class NoOp(NamedTuple):
    """The inputs under which a request changed nothing, and the warnings of its response."""

    revision: int
    settings_generation: int
    digest: bytes
    warnings: tuple[str, ...]


class NoOpCache:
    """The last request without effect for each object, kind of write and field manager."""

    def __init__(self, mirror: ObjectMirror, *, enabled: bool) -> None:
        self._mirror = mirror
        self._enabled = enabled
        self._no_ops: dict[tuple[str, int, str], NoOp] = {}

    def skip_stages(self, write: Write) -> bool:
        """Complete a write that is known to change nothing. Returns False if the write has to run its stages."""
        current, plan = write.current, write.plan
        if current is None or write.stage or not plan.caches_no_ops:
            return False
        write.settings_generation = self._mirror.settings_generation
        no_op = self._no_ops.get((write.key, plan.serial, write.call.manager))
        if no_op is None or (no_op.revision, no_op.settings_generation) != (
            current.mod_revision,
            write.settings_generation,
        ):
            return False
        if no_op.digest != _hash_request(write):
            return False
        write.result, write.stage, write.settings_generation = to_encoded_object(current), len(plan.steps), None
        write.call.warnings.extend(no_op.warnings)
        return True

    def record_no_op(self, write: Write) -> None:
        """Remember a write that has passed all stages and changes nothing in a freshly read object."""
        current, generation, warnings = write.current, write.settings_generation, tuple(write.call.warnings)
        if not self._enabled or current is None or generation is None or write.annotations:
            return
        if write.converted_result is not None and write.converted_result.parts() != tuple(current.parts):
            return  # The response is not the stored object.
        if sum(map(len, warnings)) > MAX_WARNING_CHARACTERS:
            return
        key = write.key, write.plan.serial, write.call.manager
        self._no_ops[key] = NoOp(current.mod_revision, generation, _hash_request(write), warnings)
        if len(self._no_ops) > MAX_NO_OPS:
            del self._no_ops[next(iter(self._no_ops))]


def _hash_request(write: Write) -> bytes:
    """A digest of all that the stages read from the request and its caller."""
    request, identity = write.call.request, write.call.identity
    inputs = request.body, request.patch_type, request.options, request.problems, request.order
    return hashlib.sha256(_encode((inputs, identity.user, identity.groups))).digest()
