"""Replies to proposals that may be retried: the same request id gets the same reply and changes nothing."""

from orchestrator.store.protocol import BatchReply, TxnReply

MAX_CACHED_REPLIES = 4096
"""The most replies that are kept for retries; the oldest is forgotten first. Clients retry within seconds."""


def is_retry_too_old(since: int, index: int) -> bool:
    """Whether a retried proposal might be applied a second time if it is appended at ``index``.

    No log entry up to ``since`` contains the proposal. If more than ``MAX_CACHED_REPLIES`` entries follow, the reply to
    an earlier attempt may have been stored and forgotten again.
    """
    return index - since > MAX_CACHED_REPLIES


class ReplyCache:
    def __init__(self) -> None:
        self._replies: dict[str, BatchReply | TxnReply] = {}

    def get(self, request_id: str) -> BatchReply | TxnReply | None:
        return self._replies.get(request_id) if request_id else None

    def remember(self, request_id: str, reply: BatchReply | TxnReply) -> None:
        if not request_id:
            return
        if len(self._replies) >= MAX_CACHED_REPLIES:
            del self._replies[next(iter(self._replies))]
        self._replies[request_id] = reply

    def restore(self, items: list[tuple[str, BatchReply | TxnReply]]) -> None:
        self._replies = dict(items)

    def items(self) -> list[tuple[str, BatchReply | TxnReply]]:
        return list(self._replies.items())
