"""Serves ``pods/log``, as chunked text or over WebSocket."""

from collections.abc import Mapping

from aiohttp import web

from actors import Actor
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.meta import parse_time
from orchestrator.apiserver.frontend_messages import PodLocation
from orchestrator.apiserver.http.limits.slow_readers import Stream
from orchestrator.apiserver.http.query import parse_boolean, parse_integer
from orchestrator.apiserver.http.websocket_streams import is_websocket, serve_websocket_log
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.nodes.sessions import OpenLog, SessionFinished


def parse_log_options(query: Mapping[str, str], now: float) -> dict[str, object]:
    """Parse the query parameters of ``pods/log``. Raises BadRequest or Invalid."""

    def read_flag(name: str) -> bool:
        return name in query and parse_boolean(query[name])

    tail = parse_integer(query["tailLines"]) if query.get("tailLines") else None
    limit = parse_integer(query["limitBytes"]) if query.get("limitBytes") else None
    seconds = parse_integer(query["sinceSeconds"]) if query.get("sinceSeconds") else None
    since = 0.0
    if seconds is not None:
        if query.get("sinceTime"):
            raise _build_option_error("[]", "FieldValueForbidden", "Forbidden: sinceSeconds excludes sinceTime")
        since = now - seconds
    elif query.get("sinceTime"):
        since = _parse_since_time(query["sinceTime"])
    for name, value, minimum in (("tailLines", tail, 0), ("limitBytes", limit, 1), ("sinceSeconds", seconds, 1)):
        if value is not None and value < minimum:
            rule = f"must be greater than {'or equal to ' if not minimum else ''}0"
            raise _build_option_error(name, "FieldValueInvalid", f"Invalid value: {value}: {rule}")
    return {
        "previous": read_flag("previous"),
        "follow": read_flag("follow"),
        "timestamps": read_flag("timestamps"),
        "tail_lines": tail,
        "limit_bytes": limit,
        "since": since,
        "stream": query.get("stream") or "All",
    }


def _parse_since_time(text: str) -> float:
    try:
        return parse_time(text)
    except ValueError as error:
        raise errors.bad_request(f"sinceTime: {error}") from error


def _build_option_error(field: str, reason: str, message: str) -> errors.StatusError:
    details = {"kind": "PodLogOptions", "causes": [{"reason": reason, "message": message, "field": field}]}
    return errors.status(422, "Invalid", f'PodLogOptions "" is invalid: {field}: {message}', details)


async def stream_log(actor: Actor, request: web.BaseRequest, located: PodLocation) -> web.StreamResponse:
    """Stream the log until its end or until the client disconnects."""
    assert located.node is not None
    options = parse_log_options(request.query, actor.context.clock.time())
    async with KubeletSession(actor) as session:
        try:
            await session.open(located.node, OpenLog(located.pod_uid, located.container, session.sink, **options))  # type: ignore[arg-type]
        except errors.StatusError as error:
            if error.code != 404 or not located.is_pending:
                raise
            # The kubelet has not seen the pod yet. Clients wait after 400, but take 404 for a deleted pod.
            message = f'container "{located.container}" is waiting to start: ContainerCreating'
            raise errors.bad_request(message) from error

        async def copy_output(stream: Stream) -> None:
            while not isinstance(frame := await session.next_frame(), SessionFinished):
                await stream.write(frame.data)

        if is_websocket(request.headers):
            return await serve_websocket_log(request, copy_output)
        response = web.StreamResponse(headers={"Cache-Control": "no-cache, private"})
        response.content_type = "text/plain"
        await response.prepare(request)
        await copy_output(response)
        await response.write_eof()
        return response
