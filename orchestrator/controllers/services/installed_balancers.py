"""Recognizes the installed load balancers that serve Services without a ``loadBalancerClass``."""

import re

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import mark_spec_index
from orchestrator.client.view import View

CLASSLESS_BALANCERS = "classless-balancers"
"""The name of an index of Deployments, and its only value."""
KIND_PROVIDER = "cloud-provider-kind"
"""This program runs outside the cluster, but creates an IngressClass of its name."""


@mark_spec_index
def index_classless_balancers(deployment: View) -> tuple[str, ...]:
    encoded = deployment.encoded.rest
    if b"metallb" not in encoded and b"kube-vip-cloud-provider" not in encoded:
        return ()
    template = deployment.spec["template"]
    return (CLASSLESS_BALANCERS,) if _is_classless_metallb(template) or _is_classless_kube_vip(template) else ()


def _is_classless_metallb(template: Object) -> bool:
    labels, containers = template["metadata"].get("labels") or {}, template["spec"]["containers"]
    is_controller = {"metallb", "controller"} <= set(labels.values()) or any(
        re.search("metallb[/-]controller", container.get("image", "")) for container in containers
    )
    words = (word for container in containers for key in ("command", "args") for word in container.get(key) or ())
    return is_controller and not any(re.search(r"-lb-class($|[= ]\S)", word) for word in words)


def _is_classless_kube_vip(template: Object) -> bool:
    return any(
        "kube-vip-cloud-provider" in f"{container['name']} {container.get('image')}"
        and {"name": "KUBEVIP_ENABLE_LOADBALANCERCLASS", "value": "true"} not in (container.get("env") or ())
        for container in template["spec"]["containers"]
    )
