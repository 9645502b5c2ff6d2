"""Objects of dynamic resource allocation for tests. All devices are of one driver, and in the class ``gpu``."""

from typing import Any

from orchestrator.apimachinery.encoded import Object

DRIVER = "gpu.example.com"


def resource_object(kind: str, name: str, spec: Object) -> Object:
    return {"apiVersion": "resource.k8s.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def cel_selectors(*expressions: str) -> list[Object]:
    return [{"cel": {"expression": expression}} for expression in expressions]


def device_class(name: str = "gpu", **spec: Any) -> Object:
    return resource_object("DeviceClass", name, {"selectors": cel_selectors(f'device.driver == "{DRIVER}"'), **spec})


def device(name: str, fields: Object | None = None, **attributes: Any) -> Object:
    types = {str: "string", int: "int", bool: "bool"}
    typed = {key: {types[type(value)]: value} for key, value in attributes.items()}
    return {"name": name, **({"attributes": typed} if typed else {}), **(fields or {})}


def gpus(count: int) -> list[Object]:
    return [device(f"gpu-{index}") for index in range(count)]


def resource_slice(
    node: str, devices: list[Object], name: str = "", generation: int = 1, slice_count: int = 1, **spec: Any
) -> Object:
    """Its pool is named after the node, or ``network``."""
    pool = {"name": node or "network", "generation": generation, "resourceSliceCount": slice_count}
    node_field = {"nodeName": node} if node else {}
    devices_field = {"devices": devices} if devices else {}
    return resource_object(
        "ResourceSlice",
        name or node or "network",
        {"driver": DRIVER, "pool": pool, **devices_field, **node_field, **spec},
    )


def subrequest(name: str, *selectors: str, **fields: Any) -> Object:
    return {"name": name, "deviceClassName": "gpu", "selectors": cel_selectors(*selectors), **fields}


def exact_request(name: str = "gpu", *selectors: str, **fields: Any) -> Object:
    request = subrequest(name, *selectors, **fields)
    return {"name": request.pop("name"), "exactly": request}


def claim(name: str, *requests: Object, **devices: Any) -> Object:
    return resource_object(
        "ResourceClaim", name, {"devices": {"requests": list(requests or [exact_request()]), **devices}}
    )


def template(name: str = "one", *requests: Object) -> Object:
    return resource_object("ResourceClaimTemplate", name, {"spec": claim("", *requests)["spec"]})


def taint_rule(name: str, effect: str, **selector: str) -> Object:
    return resource_object(
        "DeviceTaintRule", name, {"deviceSelector": selector, "taint": {"key": "broken", "effect": effect}}
    )


def pod(name: str, *claims: str, templates: tuple[str, ...] = (), **spec: Any) -> Object:
    entries = [{"name": claim_name, "resourceClaimName": claim_name} for claim_name in claims]
    entries += [{"name": template_name, "resourceClaimTemplateName": template_name} for template_name in templates]
    container = {
        "name": "main",
        "image": "app",
        "resources": {"claims": [{"name": entry["name"]} for entry in entries]},
    }
    spec = {"containers": [container], "resourceClaims": entries, **spec}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
