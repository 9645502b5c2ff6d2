"""Trust bundle: a ClusterTrustBundle has the authority that signs the API server's certificate, for pods to mount."""

import hashlib
from collections.abc import Iterable, Sequence

from orchestrator.client.kinds import CLUSTERTRUSTBUNDLES, NAMESPACES
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import create, delete, patch
from orchestrator.client.view import View
from orchestrator.controllers.accounts.key_publisher import KeyPublisher
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry

SIGNER = "kubernetes.io/kube-apiserver-serving"
DIGEST_BYTES = 12
TRIGGER_NAMESPACE = "kube-system"
"""The namespace whose creation starts the controller in a new cluster."""


def compute_bundle_name(certificate: str) -> str:
    """The bundle's name. It contains a hash of the certificate, so that a new authority gets a new bundle."""
    digest = hashlib.sha256(certificate.encode()).digest()[:DIGEST_BYTES].hex()
    return f"{SIGNER.replace('/', ':')}:{digest}"


def plan_bundle_writes(existing: Sequence[View], certificate: str) -> list[Request]:
    """Pure: the writes after which the only bundle of the signer is that of ``certificate``."""
    name = compute_bundle_name(certificate)
    spec = {"signerName": SIGNER, "trustBundle": certificate}
    requests = [
        delete(CLUSTERTRUSTBUNDLES, bundle_view.name, uid=bundle_view.uid)
        for bundle_view in existing
        if bundle_view.name != name
    ]
    current = next((bundle_view for bundle_view in existing if bundle_view.name == name), None)
    if current is None:
        bundle = {"apiVersion": CLUSTERTRUSTBUNDLES.api_version, "kind": CLUSTERTRUSTBUNDLES.kind}
        manifest = bundle | {"metadata": {"name": name}, "spec": spec}
        requests.insert(0, create(CLUSTERTRUSTBUNDLES, manifest, want=ResponseDetail.REVISION))
    elif current.spec != spec:
        requests.insert(0, patch(CLUSTERTRUSTBUNDLES, name, "", {"spec": spec}, want=ResponseDetail.REVISION))
    return requests


class TrustBundlePublisher(KeyPublisher, kind=CLUSTERTRUSTBUNDLES):
    """Publishes ``certificate`` (PEM)."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(CLUSTERTRUSTBUNDLES, self._keys_for_bundle),
            WatchedKind(NAMESPACES, self._keys_for_namespace),
        ]

    def list_affected_keys(self) -> Iterable[str]:
        return (SIGNER,)

    def _keys_for_bundle(self, old: View | None, new: View | None) -> Iterable[str]:
        view = new or old
        return (SIGNER,) if view is not None and view.spec.get("signerName") == SIGNER else ()

    def _keys_for_namespace(self, old: View | None, new: View | None) -> Iterable[str]:
        return (SIGNER,) if old is None and new is not None and new.name == TRIGGER_NAMESPACE else ()

    async def reconcile(self, key: str) -> Outcome:
        if not self.signing_keys.certificate:
            return DONE
        existing = [
            bundle for bundle in self.cache(CLUSTERTRUSTBUNDLES).list() if bundle.spec.get("signerName") == SIGNER
        ]
        requests = plan_bundle_writes(existing, self.signing_keys.certificate)
        failures = list_failed_writes(await self.write(key, CLUSTERTRUSTBUNDLES, requests)) if requests else []
        persistent = [message for _, reason, message in failures if reason not in ("AlreadyExists", "NotFound")]
        return retry(persistent[0]) if persistent else DONE
