"""Mistakes that each break one link of the map, with their repairs."""

from typing import NamedTuple

from tests.diagnostics.parts import MOUNT, join_manifests, object_
from tests.diagnostics.situations import claim, service, workload


class Mistake(NamedTuple):
    source: str
    target: str
    answer: str
    manifests: str
    repair: str
    repaired_target: str = ""


def build_deployment(name, container="ports: [{containerPort: 80}]", **parts):
    return workload(container=container, **parts).replace("web", name)


def build_service(name, **parts):
    return service(**parts).replace("web", name)


def build_application(name, **parts):
    return join_manifests(build_deployment(name, **parts), build_service(name))


def build_autoscaler(name):
    target = f"scaleTargetRef: {{apiVersion: apps/v1, kind: Deployment, name: {name}}}"
    metadata = f"apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {{name: {name}}}"
    return f"{{{metadata}, spec: {{{target}, maxReplicas: 3}}}}"


def build_ingress(name, *services, port=80, more=""):
    paths = ", ".join(
        f"{{path: /{target}, pathType: Prefix, backend: {{service: {{name: {target}, port: {{number: {port}}}}}}}}}"
        for target in services or [name]
    )
    spec = f"spec: {{{more}rules: [{{host: {name}.example, http: {{paths: [{paths}]}}}}]}}"
    return object_("Ingress", name, spec, "networking.k8s.io/v1")


def build_route(name, port):
    spec = f"spec: {{rules: [{{backendRefs: [{{name: {name}, port: {port}}}]}}]}}"
    return object_("HTTPRoute", name, spec, "gateway.networking.k8s.io/v1")


MISTAKES = (
    Mistake(
        "service/cart",
        "pods/app=kart",
        "no pod has the labels of spec.selector app=kart",
        join_manifests(build_deployment("cart"), build_service("cart", selector="app: kart")),
        build_service("cart"),
        "deployment/cart",
    ),
    Mistake(
        "service/search",
        "deployment/search",
        "sends port 80 to 81 (targetPort)",
        join_manifests(build_deployment("search"), build_service("search", port="port: 80, targetPort: 81")),
        build_service("search", port="port: 80, targetPort: 80"),
    ),
    Mistake(
        "ingress/blog",
        "service/blog",
        "service/blog, which does not exist",
        join_manifests(build_deployment("blog"), build_ingress("blog")),
        build_service("blog"),
    ),
    Mistake(
        "ingress/wiki",
        "service/wiki",
        "leads to port 81 (backend.service.port)",
        join_manifests(build_application("wiki"), build_ingress("wiki", port=81)),
        build_ingress("wiki"),
    ),
    Mistake(
        "ingress/pay",
        "secret/certificate",
        "has no certificate",
        join_manifests(build_application("pay"), build_ingress("pay", more="tls: [{secretName: certificate}], ")),
        object_("Secret", "certificate"),
    ),
    Mistake(
        "httproute/api",
        "service/api",
        "service/api has no port 81",
        join_manifests(build_application("api"), build_route("api", 81)),
        build_route("api", 80),
    ),
    Mistake(
        "deployment/mailer",
        "secret/smtp",
        'secret "smtp" not found (envFrom.secretRef)',
        build_application("mailer", container="envFrom: [{secretRef: {name: smtp}}]"),
        object_("Secret", "smtp"),
    ),
    Mistake(
        "deployment/proxy",
        "configmap/rules",
        'configmap "rules" not found (spec.volumes[v])',
        build_deployment("proxy", MOUNT, template="volumes: [{name: v, configMap: {name: rules}}]"),
        object_("ConfigMap", "rules"),
    ),
    Mistake(
        "deployment/theme",
        "configmap/colours",
        "couldn't find key sky",
        join_manifests(
            object_("ConfigMap", "colours"),
            build_deployment("theme", "env: [{name: SKY, valueFrom: {configMapKeyRef: {name: colours, key: sky}}}]"),
        ),
        object_("ConfigMap", "colours", "data: {sky: blue}"),
    ),
    Mistake(
        "deployment/files",
        "persistentvolumeclaim/data",
        "persistentvolumeclaim/data, which does not exist",
        build_deployment("files", MOUNT, template="volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]"),
        claim(""),
    ),
)
