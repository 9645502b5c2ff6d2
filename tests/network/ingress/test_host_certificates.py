"""Which of several Ingresses provides the certificate of a host."""

from base64 import b64encode
from contextlib import nullcontext
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from orchestrator.diagnostics.search import to_view
from orchestrator.network.ingress.host_certificates import HostCertificates
from orchestrator.pki.certificates import make_ca
from tests.http.certificates import make_certificate_and_key

HOST, WILDCARD = "shop.a.test", "*.a.test"


def build_ingress_and_secret(number, namespace, tls_host):
    now = datetime.now(UTC)
    pair = [b64encode(part).decode() for part in make_certificate_and_key(make_ca(now), now, HOST)]
    metadata = {"name": str(number), "namespace": namespace, "creationTimestamp": f"2026-01-01T00:00:0{number}Z"}
    spec = {"tls": [{"hosts": [tls_host, f"own-{number}"], "secretName": str(number)}], "rules": [{"host": HOST}]}
    secret = {"metadata": metadata, "data": dict(zip(("tls.crt", "tls.key"), pair, strict=True))}
    return to_view({"metadata": metadata, "spec": spec}), to_view(secret)


@pytest.mark.parametrize(
    ("offers", "winner", "warned", "successor"),
    [
        ([("z", HOST), ("a", HOST)], 0, {"a/1"}, 1),
        ([("z", HOST), ("a", HOST), ("z", HOST)], 2, {"a/1"}, 1),
        ([("z", WILDCARD), ("a", HOST)], 0, {"a/1"}, 1),
        ([("z", WILDCARD), ("a", WILDCARD)], 0, {"a/1"}, 1),
        ([("z", WILDCARD), ("z", HOST)], 1, set(), 1),
        ([("z", HOST), ("z", WILDCARD)], 0, set(), 1),
    ],
)
def test_the_oldest_namespace_keeps_a_host_and_its_newest_ingress_decides(offers, winner, warned, successor):
    ingresses, secrets = zip(
        *(build_ingress_and_secret(number, *offer) for number, offer in enumerate(offers)), strict=True
    )
    cache, contexts, warnings = SimpleNamespace(get_key={view.key: view for view in secrets}.get), {}, set()
    certificates = HostCertificates(contexts, lambda *_: nullcontext(), lambda view, *_: warnings.add(view.key))
    for ingress in ingresses:
        certificates.update({ingress.key: ingress}, cache)
    assert (contexts.get(HOST) or contexts[WILDCARD]) is contexts[f"own-{winner}"]
    assert warnings == warned
    assert certificates.update({ingresses[0].key: None}, cache)
    assert (contexts.get(HOST) or contexts[WILDCARD]) is contexts[f"own-{successor}"]
