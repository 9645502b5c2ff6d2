"""Entries whose contents validation never looks at: keys, certificates, pull secrets, data and annotations."""

import base64
import json
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from functools import cache

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, NoEncryption, PrivateFormat

from orchestrator.api.ingress import NGINX, SUPPORTED_VALUES
from tests.e2e.gateway_definitions import GROUP
from tests.e2e.walk.entries import NUMBER, PAUSE, Entry, build, build_pod, build_service
from tests.e2e.walk.recorded import WORKLOADS
from tests.oracle.validation.manifests import apply_changes

NAME, HOST = f"x{NUMBER}", f"x{NUMBER}.test"
TEXTS = (
    "",
    "true",
    "-1",
    "9" * 5000,
    "1e999",
    "²",
    "a\0b\nc",
    "{",
    "[1]",
    '{"a": 1}',
    "/$9(",
    "http://[/$1",
    "é" * 300,
)
PATHS = ("a\0b", "a\nb", ".", "é" * 200)
BYTES = (b"", b"a\0b", b"\xff\xfe", b"a=b\n", b"$(A)", b"a" * 200_000)
PULL_SECRETS = (
    {},
    {"auths": None},
    {"auths": {"": {"auth": ""}, "[": {"username": "a"}, "://": {"username": 1, "password": []}}},
    *({"auths": {"registry.test": {"auth": auth}}} for auth in (1, ["a"], "é", "/w==", "YQ")),
    {"auths": {"registry.test": "a"}},
)
HUGE = ("8Ei", "1e30", "9223372036854775807")
ANNOTATIONS = {
    "Service": "service.kubernetes.io/topology-mode service.kubernetes.io/topology-aware-hints "
    "service.beta.kubernetes.io/load-balancer-source-ranges",
    "Endpoints": "endpoints.kubernetes.io/last-change-trigger-time control-plane.alpha.kubernetes.io/leader",
    "Ingress": " ".join(["kubernetes.io/ingress.class", *(NGINX + name for name in SUPPORTED_VALUES)]),
    "Pod": "kubernetes.io/config.hash kubernetes.io/config.source kubernetes.io/config.seen "
    "kubernetes.io/config.mirror kubernetes.io/ingress-bandwidth batch.kubernetes.io/job-completion-index",
    "Deployment": "deployment.kubernetes.io/revision deployment.kubernetes.io/desired-replicas",
    "PersistentVolumeClaim": "volume.kubernetes.io/selected-node volume.beta.kubernetes.io/storage-class "
    "pv.kubernetes.io/bind-completed volume.kubernetes.io/storage-provisioner",
    "Node": "csi.volume.kubernetes.io/nodeid volumes.kubernetes.io/controller-managed-attach-detach",
    "Secret": "kubernetes.io/service-account.name kubernetes.io/service-account.uid",
}


def iter_content_entries() -> Iterator[Entry]:
    for title, (certificate, key) in _build_key_pairs().items():
        secret = build_secret({"tls.crt": certificate, "tls.key": key}, type="kubernetes.io/tls")
        yield Entry(f"Secret of an Ingress: {title}", secret, [build_ingress()])
        yield Entry(f"Secret of a Gateway: {title}", secret, _build_gateway_with_route())
    for document in PULL_SECRETS:
        secret = build_secret(
            {".dockerconfigjson": json.dumps(document).encode()}, type="kubernetes.io/dockerconfigjson"
        )
        pod = build_pod(container={"image": "registry.test/a"}, imagePullSecrets=[{"name": NAME}])
        yield Entry(f"Secret for pulls: {document}", secret, [pod])
    for content in BYTES:
        yield Entry(
            f"Secret of a pod: {content[:20]!r}", build_secret({"A": content, "1.-": content}), _build_readers()
        )
    yield from _iter_text_entries()
    yield from _iter_path_entries()
    yield from _iter_quantity_entries()


def _iter_text_entries():
    owners = _build_annotation_owners()
    for text in TEXTS:
        for kind, keys in ANNOTATIONS.items():
            for key in keys.split():
                manifest = apply_changes(owners[kind], {("metadata", "annotations", key): text})
                companions = [build_service()] if kind == "Endpoints" else []
                yield Entry(f"{kind} with {key}={text[:20]!r}", manifest, companions, is_required=False)
        for field, value in _list_text_fields(text):
            pod = build_pod(container={field: value})
            yield Entry(f"Pod with {text[:20]!r} in {field}", pod, is_required=False)


def _iter_path_entries():
    for path in PATHS:
        mount = {"name": "v", "mountPath": "/v"}
        variants = [
            ({**mount, "mountPath": f"/{path}"}, {"emptyDir": {}}),
            ({**mount, "subPath": path}, {"emptyDir": {}}),
            (mount, {"hostPath": {"path": f"/{path}", "type": "DirectoryOrCreate"}}),
            (mount, {"configMap": {"name": "a", "items": [{"key": "a", "path": path}]}}),
        ]
        for volume_mount, volume in variants:
            pod = build_pod(container={"volumeMounts": [volume_mount]}, volumes=[{"name": "v", **volume}])
            yield Entry(f"Pod with the path {path[:20]!r} and {next(iter(volume))}", pod, is_required=False)


def _list_text_fields(text):
    request = {"port": 1, "path": text, "host": text, "httpHeaders": [{"name": "A", "value": text}]}
    return [
        *((field, text) for field in ("image", "workingDir", "terminationMessagePath")),
        ("command", [text]),
        ("env", [{"name": "A", "value": text}]),
        ("readinessProbe", {"httpGet": request}),
        ("readinessProbe", {"httpGet": {**request, "host": ""}}),
        ("readinessProbe", {"tcpSocket": {"port": 1, "host": text}}),
        ("readinessProbe", {"grpc": {"port": 1, "service": text}}),
        ("readinessProbe", {"exec": {"command": [text]}}),
        ("lifecycle", {"postStart": {"httpGet": request}}),
    ]


def _iter_quantity_entries():
    for amount in HUGE:
        for resource in ("cpu", "memory", "ephemeral-storage"):
            for field in ("requests", "limits"):
                container = {"resources": {"requests": {resource: "0"}, field: {resource: amount}}}
                for node in ("", "node-1", "other"):
                    pod = build_pod(container=container, nodeName=node)
                    yield Entry(f"Pod on {node!r} with {field}.{resource}={amount}", pod, is_required=False)
            node = build("v1", "Node", namespace="", status={"allocatable": {resource: amount, "pods": "1"}})
            yield Entry(f"Node with {resource}={amount}", node, is_required=False)


def build_secret(data, name=NAME, **fields):
    return build(
        "v1", "Secret", name, data={key: base64.b64encode(value).decode() for key, value in data.items()}, **fields
    )


def build_ingress(name=NAME, host=HOST, service="a", port=1, **options):
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": service, "port": {"number": port}}}}
    spec = {"tls": [{"hosts": [host], "secretName": name}], "rules": [{"host": host, "http": {"paths": [path]}}]}
    return build("networking.k8s.io/v1", "Ingress", name, spec=spec, **options)


def build_route(name, host, gateway, service, port, **options):
    rules = [{"backendRefs": [{"name": service, "port": port}]}]
    spec = {"parentRefs": [{"name": gateway}], "hostnames": [host], "rules": rules}
    return build(f"{GROUP}/v1", "HTTPRoute", name, spec=spec, **options)


def _build_gateway_with_route():
    tls = {"mode": "Terminate", "certificateRefs": [{"group": "", "kind": "Secret", "name": NAME}]}
    spec = {"gatewayClassName": "podium", "listeners": [{"name": "a", "port": 443, "protocol": "HTTPS", "tls": tls}]}
    return [build(f"{GROUP}/v1", "Gateway", spec=spec), build_route(NAME, HOST, NAME, "a", 1)]


def _build_readers():
    variable = {"name": "A", "valueFrom": {"secretKeyRef": {"name": NAME, "key": "A"}}}
    mount = {"name": "v", "mountPath": "/v"}
    return [
        build_pod(f"{NAME}-all", container={"envFrom": [{"secretRef": {"name": NAME}}]}),
        build_pod(f"{NAME}-one", container={"env": [variable], "args": ["$(A)"]}),
        build_pod(
            f"{NAME}-path",
            container={"env": [variable], "volumeMounts": [{**mount, "subPathExpr": "$(A)"}]},
            volumes=[{"name": "v", "emptyDir": {}}],
        ),
        build_pod(container={"volumeMounts": [mount]}, volumes=[{"name": "v", "secret": {"secretName": NAME}}]),
    ]


def _build_annotation_owners():
    template = {"metadata": {"labels": {"app": NAME}}, "spec": {"containers": [{"name": "c", "image": PAUSE}]}}
    deployment = {"replicas": 0, "selector": {"matchLabels": {"app": NAME}}, "template": template}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}
    subsets = [{"addresses": [{"ip": "192.0.2.1"}], "ports": [{"name": "a", "port": 1}]}]
    account = {"kubernetes.io/service-account.name": "default"}
    return {
        "Service": build_service(type="LoadBalancer", selector={"a": "b"}),
        "Endpoints": build("v1", "Endpoints", subsets=subsets),
        "Ingress": build_ingress(annotations={f"{NGINX}enable-cors": "true"}),
        "Pod": build_pod(nodeName="node-1"),
        "Deployment": build("apps/v1", "Deployment", namespace=WORKLOADS, spec=deployment),
        "PersistentVolumeClaim": build("v1", "PersistentVolumeClaim", spec=claim),
        "Node": build("v1", "Node", namespace=""),
        "Secret": build_secret({}, type="kubernetes.io/service-account-token", annotations=account),
    }


@cache
def _build_key_pairs():
    key, weak_key = ec.generate_private_key(ec.SECP256R1()), rsa.generate_private_key(65537, 1024)
    certificate, pem_key = _sign_certificate(key).public_bytes(Encoding.PEM), _encode_key(key)
    return {
        "valid": (certificate, pem_key),
        "empty": (b"", b""),
        "no key": (certificate, b""),
        "swapped": (pem_key, certificate),
        "another key": (certificate, _encode_key(weak_key)),
        "weak key": (_sign_certificate(weak_key).public_bytes(Encoding.PEM), _encode_key(weak_key)),
        "encrypted key": (certificate, _encode_key(key, encryption=BestAvailableEncryption(b"a"))),
        "expired": (_sign_certificate(key, days=-1).public_bytes(Encoding.PEM), pem_key),
        "DER": (_sign_certificate(key).public_bytes(Encoding.DER), _encode_key(key, Encoding.DER)),
        "encoded twice": (base64.b64encode(certificate), base64.b64encode(pem_key)),
        "truncated": (certificate[:200], pem_key[:100]),
        "damaged chain": (certificate + certificate.replace(b"MII", b"AAA"), pem_key),
        "UTF-16": (certificate.decode().encode("utf-16"), pem_key.decode().encode("utf-16")),
        "comment": ("é\0\r\n".encode() + certificate, pem_key),
        "long chain": (certificate * 500, pem_key),
    }


def get_valid_key_pair():
    return _build_key_pairs()["valid"]


def _encode_key(key, encoding=Encoding.PEM, encryption=None):
    return key.private_bytes(encoding, PrivateFormat.PKCS8, encryption or NoEncryption())


def _sign_certificate(key, days=1):
    name, now = x509.Name.from_rfc4514_string("CN=sample"), datetime.now(UTC)
    period = now - timedelta(days=2), now + timedelta(days=days)
    return x509.CertificateBuilder(name, name, key.public_key(), 1, *period).sign(key, SHA256())
