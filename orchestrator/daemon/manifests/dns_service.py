"""Creates the Service ``kube-system/kube-dns``, by which charts and manifests name cluster DNS.

The Service has no endpoints, because cluster DNS listens at its ClusterIP. It is created only when the daemon starts,
and an existing Service is never changed, so users can replace it with the Service of their own name server.
"""

from __future__ import annotations

import asyncio
import re

from actors import Actor
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import SERVICES
from orchestrator.health import BackgroundWork

NAME, NAMESPACE = "kube-dns", "kube-system"
LABELS = {"k8s-app": "kube-dns", "kubernetes.io/cluster-service": "true", "kubernetes.io/name": "CoreDNS"}
"""The labels that kubeadm gives to the Service."""
RETRY_SECONDS = 10.0
DNS_SERVICE = BackgroundWork(
    "dns-service", "the Service kube-system/kube-dns is missing", "remove the cause, or create the Service yourself"
)


class DnsServiceCreator(Actor):
    """Creates the Service, and retries while it is refused, as by a webhook whose pod has not started yet.

    ``attempted`` is set after the first attempt.
    """

    def __init__(self, client: Client, address: str, domain: str, attempted: asyncio.Event) -> None:
        self._client = client
        self._address = address
        self._domain = domain
        self._attempted = attempted

    async def start(self) -> None:
        self.context.task(self._create_with_retries(), "create")

    async def _create_with_retries(self) -> None:
        while True:
            try:
                await self._create_if_missing()
            except (StatusError, TransportError) as error:
                DNS_SERVICE.report_failure(error)
            else:
                DNS_SERVICE.report_success()
                return
            finally:
                self._attempted.set()
            await self.context.clock.sleep(RETRY_SECONDS)

    async def _create_if_missing(self) -> None:
        if (await self._client.list(SERVICES, NAMESPACE, fields=f"metadata.name={NAME}")).items:
            return
        if (await self._client.list(SERVICES, fields=f"spec.clusterIP={self._address}")).items:
            # Another Service has the address. Cluster DNS resolves this form of name to the address within it.
            alias = f"{re.sub('[.:]', '-', self._address)}.{NAMESPACE}.pod.{self._domain}"
            spec: Object = {"type": "ExternalName", "externalName": alias}
        else:
            ports = [{"name": "dns", "port": 53, "protocol": "UDP"}, {"name": "dns-tcp", "port": 53, "protocol": "TCP"}]
            spec = {"clusterIP": self._address, "ports": ports}
        await self._client.create(SERVICES, {"metadata": {"name": NAME, "labels": LABELS}, "spec": spec}, NAMESPACE)
