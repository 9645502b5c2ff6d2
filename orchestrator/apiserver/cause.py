"""The cause of a change, which the store keeps beside its revision."""

import msgspec

from actors import Trace
from orchestrator.client.protocol import Cause

_encode = msgspec.msgpack.Encoder().encode


def encode_cause(trace: Trace | None, actor: str, request_cause: Cause | None = None) -> bytes:
    """MessagePack of ``[actor, key, parent revision]``.

    ``actor`` is used where the trace names no actor. The cause that a request names (``request_cause``) takes
    precedence over the trace. Revision 0 means that a user's request or a timer started the chain.
    """
    if request_cause is not None:
        return _encode([(trace and trace.actor) or actor, request_cause.key, request_cause.revision])
    if trace is None:
        return _encode([actor, "", 0])
    return _encode([trace.actor or actor, trace.key, trace.revision])
