"""Trust bundle: a ClusterTrustBundle has the authority that signs the API server's certificate, for pods to mount."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sequence
from typing import Any

from orchestrator.client.kinds import CLUSTERTRUSTBUNDLES, NAMESPACES
from orchestrator.client.protocol import Request, Want
from orchestrator.client.requests import create, delete, patch
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, retry

SIGNER = "kubernetes.io/kube-apiserver-serving"
DIGEST_BYTES = 12
HOME = "kube-system"
"""The namespace whose creation starts the controller in a new cluster."""


def bundle_name(certificate: str) -> str:
    """The bundle's name. It contains a hash of the certificate, so that a new authority gets a new bundle."""
    digest = hashlib.sha256(certificate.encode()).digest()[:DIGEST_BYTES].hex()
    return f"{SIGNER.replace('/', ':')}:{digest}"


def plan(held: Sequence[View], certificate: str) -> list[Request]:
    """Pure: the writes after which the only bundle of the signer is that of ``certificate``."""
    name = bundle_name(certificate)
    spec = {"signerName": SIGNER, "trustBundle": certificate}
    requests = [delete(CLUSTERTRUSTBUNDLES, one.name, uid=one.uid) for one in held if one.name != name]
    current = next((one for one in held if one.name == name), None)
    if current is None:
        bundle = {"apiVersion": CLUSTERTRUSTBUNDLES.api_version, "kind": CLUSTERTRUSTBUNDLES.kind}
        made = bundle | {"metadata": {"name": name}, "spec": spec}
        requests.insert(0, create(CLUSTERTRUSTBUNDLES, made, want=Want.REVISION))
    elif current.spec != spec:
        requests.insert(0, patch(CLUSTERTRUSTBUNDLES, name, "", {"spec": spec}, want=Want.REVISION))
    return requests


class TrustBundles(Controller, kind=CLUSTERTRUSTBUNDLES):
    """Publishes ``certificate`` (PEM)."""

    def __init__(self, *args: Any, certificate: str = "", **options: Any) -> None:
        super().__init__(*args, **options)
        self._certificate = certificate

    def watches(self) -> list[Watched]:
        return [Watched(CLUSTERTRUSTBUNDLES, self._bundle_keys), Watched(NAMESPACES, self._start_keys)]

    def _bundle_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        view = new or old
        return (SIGNER,) if view is not None and view.spec.get("signerName") == SIGNER else ()

    def _start_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        return (SIGNER,) if old is None and new is not None and new.name == HOME else ()

    async def reconcile(self, key: str) -> Outcome:
        if not self._certificate:
            return DONE
        held = [one for one in self.cache(CLUSTERTRUSTBUNDLES).list() if one.spec.get("signerName") == SIGNER]
        requests = plan(held, self._certificate)
        refused = refusals(await self.write(key, CLUSTERTRUSTBUNDLES, requests)) if requests else []
        lasting = [message for _, reason, message in refused if reason not in ("AlreadyExists", "NotFound")]
        return retry(lasting[0]) if lasting else DONE
