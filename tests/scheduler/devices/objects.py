"""Objects of dynamic resource allocation for tests. All devices are of one driver, and in the class ``gpu``."""

from __future__ import annotations

from typing import Any

from orchestrator.apimachinery.encoded import Object

DRIVER = "gpu.example.com"


def made(kind: str, name: str, spec: Object) -> Object:
    return {"apiVersion": "resource.k8s.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def cel(*expressions: str) -> list[Object]:
    return [{"cel": {"expression": each}} for each in expressions]


def device_class(name: str = "gpu", **spec: Any) -> Object:
    return made("DeviceClass", name, {"selectors": cel(f'device.driver == "{DRIVER}"'), **spec})


def device(name: str, fields: Object | None = None, **attributes: Any) -> Object:
    types = {str: "string", int: "int", bool: "bool"}
    typed = {key: {types[type(value)]: value} for key, value in attributes.items()}
    return {"name": name, **({"attributes": typed} if typed else {}), **(fields or {})}


def gpus(count: int) -> list[Object]:
    return [device(f"gpu-{index}") for index in range(count)]


def resource_slice(
    node: str, devices: list[Object], name: str = "", generation: int = 1, of: int = 1, **spec: Any
) -> Object:
    """Its pool is named after the node, or ``network``."""
    pool = {"name": node or "network", "generation": generation, "resourceSliceCount": of}
    place = {"nodeName": node} if node else {}
    listed = {"devices": devices} if devices else {}
    return made("ResourceSlice", name or node or "network", {"driver": DRIVER, "pool": pool, **listed, **place, **spec})


def option(name: str, *selectors: str, **fields: Any) -> Object:
    return {"name": name, "deviceClassName": "gpu", "selectors": cel(*selectors), **fields}


def exactly(name: str = "gpu", *selectors: str, **fields: Any) -> Object:
    asked = option(name, *selectors, **fields)
    return {"name": asked.pop("name"), "exactly": asked}


def claim(name: str, *requests: Object, **devices: Any) -> Object:
    return made("ResourceClaim", name, {"devices": {"requests": list(requests or [exactly()]), **devices}})


def template(name: str = "one", *requests: Object) -> Object:
    return made("ResourceClaimTemplate", name, {"spec": claim("", *requests)["spec"]})


def rule(name: str, effect: str, **selector: str) -> Object:
    return made("DeviceTaintRule", name, {"deviceSelector": selector, "taint": {"key": "broken", "effect": effect}})


def pod(name: str, *claims: str, templates: tuple[str, ...] = (), **spec: Any) -> Object:
    entries = [{"name": each, "resourceClaimName": each} for each in claims]
    entries += [{"name": each, "resourceClaimTemplateName": each} for each in templates]
    container = {"name": "main", "image": "app", "resources": {"claims": [{"name": each["name"]} for each in entries]}}
    spec = {"containers": [container], "resourceClaims": entries, **spec}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
