"""``podium create`` for workloads, Services and Ingresses. An ``ObjectGenerator`` declares the arguments and builds the
object."""

import argparse
from collections.abc import Callable
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb import pairs

Object = dict[str, Any]
ObjectGenerator = tuple[Callable[[argparse.ArgumentParser], None] | None, Callable[[argparse.Namespace], Object]]


def add_deployment_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--image", action="append", required=True, help="image of a container; repeat the option for several containers"
    )
    parser.add_argument("--replicas", "-r", type=int, default=1, help="number of pods (default 1)")
    parser.add_argument("--port", type=int, default=0, help="port on which the first container listens")


def build_deployment(options: argparse.Namespace) -> Object:
    labels = {"app": options.name}
    containers = [build_container(image, options.after) for image in pairs.split_commas(options.image) or [""]]
    if options.after and len(containers) > 1:
        raise CommandError("a command needs a single --image", code=2)
    if options.port:
        containers[0]["ports"] = [{"containerPort": options.port}]
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": options.name, "labels": labels},
        "spec": {
            "replicas": options.replicas,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": containers}},
        },
    }


def build_container(image: str, command: list[str]) -> Object:
    """A container named after its image: ``web`` for ``registry/team/web:1``."""
    name = image.rsplit("/", 1)[-1].split("@")[0].split(":")[0].replace("_", "-").replace(".", "-").lower()
    return {"name": name, "image": image, **({"command": list(command)} if command else {})}


def add_service_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "type", choices=("clusterip", "nodeport", "loadbalancer", "externalname"), help="type of the Service"
    )
    parser.add_argument(
        "--tcp",
        action="append",
        default=[],
        metavar="PORT[:TARGET]",
        help="a port and the port of the pods; repeatable",
    )
    parser.add_argument("--node-port", type=int, default=0, help="the first port on the nodes")
    parser.add_argument("--clusterip", default="", help="an address, or None for a headless Service")
    parser.add_argument("--external-name", default="", help="externalname: the DNS name to point to")


SERVICE_TYPES = {
    "clusterip": "ClusterIP",
    "nodeport": "NodePort",
    "loadbalancer": "LoadBalancer",
    "externalname": "ExternalName",
}


def build_service(options: argparse.Namespace) -> Object:
    labels = {"app": options.name}
    spec: Object = {"type": SERVICE_TYPES[options.type], "selector": labels}
    if ports := [parse_service_port(text) for text in pairs.split_commas(options.tcp)]:
        spec["ports"] = ports
    if options.node_port and ports:
        ports[0]["nodePort"] = options.node_port
    if options.clusterip:
        spec["clusterIP"] = options.clusterip
    if options.type == "externalname":
        if not options.external_name:
            raise CommandError("create service externalname needs --external-name", code=2)
        spec["externalName"] = options.external_name
    elif options.external_name:
        raise CommandError(f"create service {options.type} does not take --external-name", code=2)
    elif not options.tcp and options.clusterip != "None":
        raise CommandError(f"create service {options.type} needs --tcp PORT[:TARGET]", code=2)
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": options.name, "labels": labels}, "spec": spec}


def parse_service_port(text: str) -> Object:
    port, _, target = text.partition(":")
    if not port.isdigit():
        raise CommandError(f"--tcp: expected PORT or PORT:TARGET, found {text!r}", code=2)
    target = target or port
    return {
        "name": text.replace(":", "-"),
        "port": int(port),
        "protocol": "TCP",
        "targetPort": int(target) if target.isdigit() else target,
    }


def add_job_arguments(parser: argparse.ArgumentParser) -> None:
    source = parser.add_mutually_exclusive_group(required=True)
    source.add_argument("--image", help="image of the container")
    source.add_argument("--from", dest="cron_job", metavar="cronjob/NAME", help="run the Job of this CronJob now")


def build_job(options: argparse.Namespace) -> Object:
    metadata = {"name": options.name}
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata,
        "spec": {"template": build_job_pod_template(options, "Never")},
    }


def build_job_pod_template(options: argparse.Namespace, restart: str) -> Object:
    entry = {**build_container(options.image or "", options.after), "name": options.name}
    return {"spec": {"containers": [entry], "restartPolicy": restart}}


def add_cronjob_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--image", required=True, help="image of the container")
    parser.add_argument("--schedule", required=True, help='"*/5 * * * *"')
    parser.add_argument(
        "--restart", choices=("OnFailure", "Never"), default="OnFailure", help="restart policy (default OnFailure)"
    )


def build_cronjob(options: argparse.Namespace) -> Object:
    template = {
        "metadata": {"name": options.name},
        "spec": {"template": build_job_pod_template(options, options.restart)},
    }
    spec = {"schedule": options.schedule, "jobTemplate": template}
    return {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": options.name}, "spec": spec}


def add_ingress_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--rule",
        action="append",
        default=[],
        metavar="HOST/PATH=SERVICE:PORT[,tls[=SECRET]]",
        help="a path that ends in * matches as a prefix",
    )
    parser.add_argument("--default-backend", default="", metavar="SERVICE:PORT", help="for what no rule matches")
    parser.add_argument(
        "--annotation", action="append", default=[], metavar="KEY=VALUE", help="an annotation; repeatable"
    )
    parser.add_argument("--class", dest="ingress_class", default="", help="name of the IngressClass")


def build_ingress(options: argparse.Namespace) -> Object:
    if not options.rule and not options.default_backend:
        raise CommandError("give --rule or --default-backend", code=2)
    spec: Object = {}
    if options.ingress_class:
        spec["ingressClassName"] = options.ingress_class
    if options.default_backend:
        spec["defaultBackend"] = parse_backend(options.default_backend, "--default-backend")
    if tls_entries := [entry for text in options.rule if (entry := parse_ingress_tls(text))]:
        spec["tls"] = tls_entries
    for rule in map(parse_ingress_rule, options.rule):
        earlier = next((entry for entry in spec.setdefault("rules", []) if entry.get("host") == rule.get("host")), None)
        if earlier:
            earlier["http"]["paths"] += rule["http"]["paths"]
        else:
            spec["rules"].append(rule)
    metadata: Object = {"name": options.name}
    if options.annotation:
        metadata["annotations"] = pairs.parse_pairs(options.annotation)
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}


def parse_ingress_rule(text: str) -> Object:
    host_and_path, _, backend_text = text.partition(",")[0].partition("=")
    host, _, path = host_and_path.partition("/")
    entry = {
        "path": "/" + path.removesuffix("*"),
        "pathType": "Prefix" if path.endswith("*") else "Exact",
        "backend": parse_backend(backend_text, "--rule"),
    }
    return {**({"host": host} if host else {}), "http": {"paths": [entry]}}


def parse_ingress_tls(text: str) -> Object:
    """The ``spec.tls`` entry for an Ingress rule with the option ``,tls``; {} without that option."""
    rule, comma, option = text.partition(",")
    keyword, equals, secret = option.partition("=")
    if not comma:
        return {}
    if keyword != "tls" or (equals and not secret):
        raise CommandError(f"--rule: expected tls or tls=SECRET after the comma, found {option!r}", code=2)
    host = rule.partition("=")[0].partition("/")[0]
    return {**({"hosts": [host]} if host else {}), **({"secretName": secret} if secret else {})}


def parse_backend(text: str, option: str) -> Object:
    name, _, port = text.partition(":")
    if not name or not port:
        raise CommandError(f"{option}: expected SERVICE:PORT, found {text!r}", code=2)
    return {"service": {"name": name, "port": {"number": int(port)} if port.isdigit() else {"name": port}}}


GENERATORS: dict[str, ObjectGenerator] = {
    "deployment": (add_deployment_arguments, build_deployment),
    "service": (add_service_arguments, build_service),
    "job": (add_job_arguments, build_job),
    "cronjob": (add_cronjob_arguments, build_cronjob),
    "ingress": (add_ingress_arguments, build_ingress),
}
