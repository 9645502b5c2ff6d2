"""Proves to a cluster on etcd that a joining machine may write to that etcd with its own credentials."""

import asyncio
import secrets
from dataclasses import replace

from orchestrator.cli.members.admission import EtcdProofRequired, request_admission
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.nodes.joining import AdmissionRequest, format_applicant_key
from orchestrator.cluster.config import ClusterConfig
from orchestrator.daemon.joining.errors import JoinError
from orchestrator.store.etcd_backend.client import EtcdClient, EtcdOutcomeUnknown, EtcdRefused, EtcdUnavailable
from orchestrator.store.etcd_backend.encoding import DEFAULT_PREFIX
from orchestrator.store.etcd_backend.messages import LEASE_GRANT, TXN
from orchestrator.version import __version__

PROOF_SECONDS = 900
"""How long the proof stays in etcd. The command may first have to stop a former daemon with its pods."""


def prove_etcd_access(config: ClusterConfig, access: ClusterAccess, address: str) -> str:
    """Write the hash of a new secret to etcd, and return the secret. Raises ``JoinError`` and ``CommandError``."""
    try:
        request_admission("podium join", access, AdmissionRequest(address, release=__version__))
    except EtcdProofRequired as challenge:
        config = replace(config, store=config.store or challenge.store)
    secret = secrets.token_hex(32)
    try:
        asyncio.run(_write_proof(config, secret))
    except (EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown) as error:
        raise JoinError(
            f"this machine cannot write to {config.store}: {error}; "
            "add --config with a file that has this machine's settings `store` and `etcd`"
        ) from error
    return secret


async def _write_proof(config: ClusterConfig, secret: str) -> None:
    client = EtcdClient(config.etcd_endpoints, config.etcd)
    try:
        lease = (await client.call(LEASE_GRANT, {"TTL": PROOF_SECONDS}, safe=True))["ID"]
        key = (DEFAULT_PREFIX + format_applicant_key(secret)).encode()
        await client.call(TXN, {"success": [{"request_put": {"key": key, "lease": lease}}]}, safe=True)
    finally:
        await client.close()
