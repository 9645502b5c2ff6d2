"""Remembers the requests that changed nothing, because GitOps tools and operators repeat such requests all day.

The stages of a cacheable plan (``WritePlan.caches_no_ops``) compute their result from the request, the caller, the
stored object and the mirrored settings. While none of these changes, the result stays the same, so a repeated request
skips the stages. Authorization, flow control and auditing are no stages, and apply to every request.

A server-side apply of a custom object is idempotent, so even the apply that changed the object is remembered: operators
repeat their apply as soon as they see its own watch event.
"""

import hashlib
from collections import OrderedDict
from collections.abc import Sequence
from typing import NamedTuple

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import PatchType

MAX_NO_OPS = 32_768
"""The most requests that are remembered, about 450 bytes each. The oldest entry is evicted first."""
MAX_WARNING_CHARACTERS = 1024
"""A request with longer warnings is not remembered."""

_encode = msgspec.msgpack.Encoder().encode


class NoOp(NamedTuple):
    """The inputs under which a request changed nothing, and the warnings of its response."""

    revision: int
    """The revision of the object; 0 if ``digest`` covers the content of the object instead."""
    settings_generation: int
    digest: bytes
    warnings: tuple[str, ...]


class NoOpCache:
    """The last request without effect for each object, kind of write and field manager."""

    def __init__(self, mirror: ObjectMirror, *, enabled: bool) -> None:
        self._mirror = mirror
        self._enabled = enabled
        self._no_ops: OrderedDict[tuple[str, int, str], NoOp] = OrderedDict()

    def skip_stages(self, write: Write) -> bool:
        """Complete a write that is known to change nothing. Returns False if the write has to run its stages."""
        current, plan = write.current, write.plan
        if write.stage or not plan.caches_no_ops:
            return False
        if not write.call.request.body:  # The server's own update of a budget depends on the pod that is evicted.
            return False
        write.settings_generation = self._mirror.settings_generation
        no_op = self._no_ops.get((write.key, plan.serial, write.call.manager))
        if current is None or no_op is None or no_op.settings_generation != write.settings_generation:
            return False
        if no_op.revision not in (0, current.mod_revision):
            return False
        if no_op.digest != _hash_request(write, () if no_op.revision else current.parts):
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
        self._remember(write, NoOp(current.mod_revision, generation, _hash_request(write, ()), warnings))

    def record_apply(self, write: Write) -> None:
        """Remember a write that has passed all stages, if it would change nothing in its own result."""
        generation, result = write.settings_generation, write.result
        if self._enabled and generation is not None and result is not None and _is_idempotent_apply(write):
            self._remember(write, NoOp(0, generation, _hash_request(write, result.parts()), ()))

    def _remember(self, write: Write, no_op: NoOp) -> None:
        self._no_ops[write.key, write.plan.serial, write.call.manager] = no_op
        if len(self._no_ops) > MAX_NO_OPS:
            self._no_ops.popitem(last=False)


def _is_idempotent_apply(write: Write) -> bool:
    """Rules that apply only to updates could refuse the repeated request. All built-in kinds have such rules."""
    request, resource = write.call.request, write.resource
    return (
        request.patch_type is PatchType.APPLY
        and isinstance(resource, CustomResource)
        and resource.version == resource.storage
        and write.call.subresource in ("", "status")
        and not (request.options.dry_run or write.call.warnings or write.annotations)
        and b"resourceVersion" not in request.body  # The repeated request would have to fail with a conflict.
        and not resource.compiled.has_transition_rules
    )


def _hash_request(write: Write, stored_parts: Sequence[bytes]) -> bytes:
    """A digest of ``stored_parts`` and of all that the stages read from the request and its caller."""
    request, identity = write.call.request, write.call.identity
    inputs = request.body, request.patch_type, request.options, request.problems, request.order
    return hashlib.sha256(_encode((inputs, identity.user, identity.groups, stored_parts))).digest()
