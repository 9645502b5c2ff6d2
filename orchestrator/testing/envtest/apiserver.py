"""An API server without scheduler and nodes, as envtest has it.

By default only those controllers run that are part of kube-apiserver: they establish definitions and register APIs.
"""

import asyncio
import socket
import ssl
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.serialization import Encoding

from actors import Supervisor, one_for_one
from orchestrator.api.schema import Resource
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.authentication.tokens import TokenSigner
from orchestrator.apiserver.flags import FlagError, list_alpn_protocols
from orchestrator.apiserver.http.server import HttpServer
from orchestrator.apiserver.writes.write import Operation, Write
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.keys import Pki
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.specs import build_supervisor
from orchestrator.controllers.registry import CONTROLLERS
from orchestrator.pki.certificates import CertKeyPair, key_pem, make_ca, make_serving_cert, new_key
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.testing.envtest.flags import ApiServerFlags

BUILT_IN_CONTROLLERS = ("customresourcedefinition", "apiservice-registration")
DELETING_CONTROLLERS = (
    "namespace",
    "garbage-collector",
    "claim-protection",
    "volume-protection",
    "attributes-protection",
)
"""The protection controllers remove the finalizers that admission adds, which would otherwise block deletions."""
CONTROLLER_SETS = {
    "none": BUILT_IN_CONTROLLERS,
    "gc": (*BUILT_IN_CONTROLLERS, *DELETING_CONTROLLERS),
    "all": tuple(entry.name for entry in CONTROLLERS),
}
"""The controllers for each value of ``podium test --envtest-controllers``."""

REMOVAL_SECONDS = 0.02
"""The delay between setting a pod's deletionTimestamp and removing the pod, in an immediate deletion. With etcd the
removal is a second transaction, and operators use the time between the two."""


async def _wait_for_watchers(write: Write) -> None:
    await asyncio.sleep(REMOVAL_SECONDS)


def _is_removed_next(write: Write) -> bool:
    return write.marked_for_deletion is not None and write.change is not None and write.change.parts is None


def _deletes_pods(operation: Operation, resource: Resource, subresource: str) -> bool:
    return operation is Operation.DELETE and resource.plural == "pods" and not (resource.group or subresource)


class EnvtestApiServer(ClusterRuntime):
    """The API server for envtest. Without ``flags`` it opens no port.

    A later ``EnvtestApiServer`` with the same ``memory`` finds all objects again.
    """

    plugins = (Plugin("PodRemoval", _wait_for_watchers, _deletes_pods, is_external=True, concerns=_is_removed_next),)

    def __init__(
        self,
        flags: ApiServerFlags | None,
        memory: MemoryLog,
        listener: socket.socket | None = None,
        controllers: str = "none",
    ) -> None:
        if flags is None:
            super().__init__(ClusterConfig(nodes=0, runtime="simulated"), memory=memory)
        else:
            super().__init__(flags.cluster, pki=load_pki(flags), memory=memory)
        self._listener = listener
        self._controller_names = CONTROLLER_SETS[controllers]
        if self.pki is not None and not _is_authority(self.pki.ca_certificate):
            # A ClusterTrustBundle can hold only the certificates of authorities.
            self._controller_names = tuple(name for name in self._controller_names if name != "trust-bundle")
        self._server_fields = {**(flags.server if flags else {}), "enforces_quota_spec": False}

    async def _start_components(self) -> None:
        components = self.components
        components.server_config = replace(components.server_config, **self._server_fields)
        await self._start_api()
        await components.prepare_machine()
        await self.system.spawn(self._build_control_plane_supervisor(), name="control-plane")

    def make_http_server(self, *args: Any, **options: Any) -> HttpServer:
        return super().make_http_server(*args, listener=self._listener, **options)

    def _build_control_plane_supervisor(self) -> Supervisor:
        return build_supervisor(one_for_one, *map(self._build_controller_spec, self._controller_names))


def _create_serving_certificate(folder: Path, host: str) -> None:
    """Write a certificate for the host, followed by the certificate of its authority, whose key is discarded."""
    now = datetime.now(UTC)
    authority = make_ca(now)
    serving = make_serving_cert(authority, now, [host or "127.0.0.1", "localhost"])
    CertKeyPair(serving.certificate + authority.certificate, serving.key).save(folder, "apiserver")


def _find_trust_anchor(chain: bytes, client_ca: str) -> str:
    """The certificate (PEM) by which clients verify the server.

    envtest does not pass the serving authority. Unless the client authority signed the chain too, the chain's last
    certificate is therefore the anchor, even if it is the server's own certificate.
    """
    anchor = x509.load_pem_x509_certificates(chain)[-1]
    for authority in x509.load_pem_x509_certificates(client_ca.encode()) if client_ca else ():
        with suppress(ValueError, TypeError, InvalidSignature):
            anchor.verify_directly_issued_by(authority)
            return authority.public_bytes(Encoding.PEM).decode()
    return anchor.public_bytes(Encoding.PEM).decode()


def _is_authority(certificate: str) -> bool:
    extensions = x509.load_pem_x509_certificate(certificate.encode()).extensions
    return any(isinstance(extension.value, x509.BasicConstraints) and extension.value.ca for extension in extensions)


def load_pki(flags: ApiServerFlags) -> Pki:
    """The keys that the flags name. Raises ``FlagError``."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.num_tickets = 0  # as in ``pki.certificates.server_context``
    context.set_alpn_protocols(list_alpn_protocols(flags.cluster.apiserver))
    client_ca, signing = "", b""
    with _flag_errors("tls-cert-file"):
        if flags.creates_keys and not flags.certificate.exists():
            _create_serving_certificate(
                flags.certificate.parent, flags.cluster.listen[0] if flags.cluster.listen else ""
            )
        context.load_cert_chain(flags.certificate, flags.key)
        chain = flags.certificate.read_bytes()
    if flags.client_ca is not None:
        with _flag_errors("client-ca-file"):
            client_ca = flags.client_ca.read_text()
            context.load_verify_locations(cadata=client_ca)
            context.verify_mode = ssl.CERT_OPTIONAL
    with _flag_errors("service-account-signing-key-file"):
        signing = flags.signing_key.read_bytes() if flags.signing_key else key_pem(new_key())
    issuer = flags.server.get("issuer", "https://kubernetes.default.svc.cluster.local")
    anchor, tokens = _find_trust_anchor(chain, client_ca), TokenSigner(signing, issuer)
    return Pki(anchor, context, tokens, kubeconfig="", authority=None, front_proxy=None, client_authorities=client_ca)


@contextmanager
def _flag_errors(flag: str) -> Iterator[None]:
    """Turn errors about the file that ``flag`` names into a ``FlagError`` for that flag."""
    try:
        yield
    except OSError as error:  # ``ssl.SSLError`` is one
        raise FlagError(flag, str(error)) from error
