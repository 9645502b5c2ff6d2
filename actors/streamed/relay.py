"""Passes the stream of a pool's worker on to the pool's caller. The items stay encoded, and there is one window."""

from typing import Any

from actors.streamed.slot import Grant, ItemSink, StreamAsk


class RelayedAsk(StreamAsk):
    def __init__(self, ref: Any, message: Any, sink: ItemSink) -> None:
        super().__init__(ref, message)
        self._sink = sink

    def open_stream(self, grant: Grant) -> None:
        self.is_open = True
        if not self._sink.done():
            self._sink.open_stream(grant)

    def put_item(self, body: bytes) -> None:
        if not self._sink.done():
            self._sink.put_item(body)

    def is_congested(self) -> bool:
        return self._sink.is_congested()


async def relay_stream(worker: Any, message: Any, sink: ItemSink) -> None:
    """Let ``worker`` stream to ``sink``. Returns at the end of the stream, and raises what an ask raises."""
    ask = RelayedAsk(worker, message, sink)
    ask.send(worker._system.codec.encode(message), urgent=False)
    try:
        await ask.reply
    finally:
        ask.close()
    if (error := ask.find_error()) is not None:
        raise error
