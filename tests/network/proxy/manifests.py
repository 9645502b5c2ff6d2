"""Builds Services and EndpointSlices."""

from typing import Any

Object = dict[str, Any]
METADATA = {"namespace": "default", "name": "web"}


def service(**spec: Any) -> Object:
    port = {"name": "http", "port": 80, "targetPort": 8080, "nodePort": 30080, "protocol": "TCP"}
    return {"metadata": METADATA, "spec": {"type": "NodePort", "clusterIP": "127.96.0.9", "ports": [port], **spec}}


def endpoint(address: str, node: str = "n1", **conditions: bool) -> Object:
    return {"addresses": [address], "nodeName": node, "conditions": conditions or {"ready": True}}


def endpoint_slice(*endpoints: Object, port: str = "http") -> Object:
    return {"ports": [{"name": port, "port": 8080}], "endpoints": list(endpoints)}
