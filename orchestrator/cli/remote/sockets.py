"""WebSockets to pods, for exec and port-forward. Imports aiohttp."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from urllib.parse import urlencode

import aiohttp

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection, ApiError, decode_response_body
from orchestrator.client.credentials import list_identity_headers
from orchestrator.client.kubeconfig.connector import create_connector

MAX_MESSAGE_BYTES = 16 * 2**20
HEARTBEAT_SECONDS = 30.0
V5, V4 = "v5.channel.k8s.io", "v4.channel.k8s.io"


@asynccontextmanager
async def open_websocket(
    connection: ApiConnection, path: str, query: Sequence[tuple[str, str]], protocols: Sequence[str]
) -> AsyncIterator[aiohttp.ClientWebSocketResponse]:
    """Open a WebSocket. Raises ``ApiError`` with the server's message when it refuses the upgrade."""
    access = connection.refresh_credentials()
    url = f"{access.server}{path}?{urlencode(query)}"
    async with aiohttp.ClientSession(
        connector=create_connector(access), headers=list_identity_headers(access)
    ) as session:
        try:
            socket = await session.ws_connect(
                url, protocols=protocols, max_msg_size=MAX_MESSAGE_BYTES, heartbeat=HEARTBEAT_SECONDS
            )
        except aiohttp.WSServerHandshakeError as error:
            raise await fetch_upgrade_error(session, url, error.status) from error
        except (aiohttp.ClientError, OSError) as error:
            raise CommandError(f"cannot reach {access.server}: {error}") from error
        async with socket:
            yield socket


async def fetch_upgrade_error(session: aiohttp.ClientSession, url: str, code: int) -> CommandError:
    """The error of a refused upgrade. aiohttp drops its body, so this repeats the request as a plain GET."""
    async with session.get(url) as response:
        status = decode_response_body(await response.read(), response.status)
    if response.status == code:
        return ApiError(status)
    return CommandError(f"the server refused the stream with {code}")
