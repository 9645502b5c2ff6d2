"""The aiohttp connector for an API server, with its TLS settings and its proxy."""

from typing import Any

import aiohttp

from orchestrator.client.credentials import create_tls_context
from orchestrator.client.kubeconfig.access import ClusterAccess
from orchestrator.client.kubeconfig.proxy import build_proxy_arguments


def create_connector(access: ClusterAccess) -> aiohttp.TCPConnector:
    """A connector without a limit on connections. Failures of a proxy are raised as ``ClientConnectorError``."""
    options: dict[str, Any] = {"ssl": create_tls_context(access) or False, "limit": 0}
    if not access.proxy:
        return aiohttp.TCPConnector(**options)
    import aiohttp_socks

    proxy_errors = (aiohttp_socks.ProxyError, aiohttp_socks.ProxyConnectionError, aiohttp_socks.ProxyTimeoutError)

    class ProxyConnector(aiohttp_socks.ProxyConnector):
        async def connect(self, req: aiohttp.ClientRequest, *args: Any, **kwargs: Any) -> Any:
            try:
                return await super().connect(req, *args, **kwargs)
            except (*proxy_errors, EOFError) as error:
                reason = OSError(0, f"the proxy failed: {error}")
                raise aiohttp.ClientConnectorError(req.connection_key, reason) from error

    return ProxyConnector(**build_proxy_arguments(access.proxy), **options)
