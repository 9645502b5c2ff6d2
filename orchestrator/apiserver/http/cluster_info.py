"""The document by which a machine recognizes the cluster that it joins. It is public.

The machine compares the hash of the certificate authority with the one in its command, and reads the rest over a
connection that this authority has verified. Every caller sees the same information in the server's certificate.
"""

import orjson
from aiohttp import web

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.routing import Exchange
from orchestrator.client.nodes.joining import ClusterInfo
from orchestrator.version import OLDEST_PEER, __version__


async def serve_cluster_info(exchange: Exchange) -> web.Response:
    return web.Response(body=orjson.dumps(build_cluster_info(exchange.server.config)), content_type="application/json")


def build_cluster_info(config: ServerConfig) -> dict[str, object]:
    host = format_url_host(config.advertise_address)
    cluster_id, incarnation = config.read_identity()
    return ClusterInfo(
        id=cluster_id,
        incarnation=incarnation,
        authority=config.keys.ca_certificate if config.keys else "",
        founding_authority=config.keys.founding_authority if config.keys else "",
        client_authorities=config.keys.client_authorities if config.keys else "",
        url=f"https://{host}:{config.advertise_port}",
        service_cidr=config.service_cidr,
        cluster_cidr=config.cluster_cidr,
        domain=config.cluster_domain,
        version=__version__,
        oldest_peer=OLDEST_PEER,
        kubernetes_version=config.git_version,
        on_etcd=config.on_etcd,
        requires_pulls="AlwaysPullImages" in config.admission,
        encrypts_secrets=config.encrypts_secrets,
    ).to_document()
