"""Reads only those fields of a copy's pods that tell where they run and whether they are about to change."""

from collections.abc import Iterator
from typing import Any, TypedDict

from msgspec.msgpack import Decoder

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import PODS
from orchestrator.embedding.verbs import ClusterVerbs


class _Metadata(TypedDict, total=False):
    name: str
    namespace: str
    labels: Any
    ownerReferences: Any
    creationTimestamp: Any
    deletionTimestamp: Any
    deletionGracePeriodSeconds: Any


class _Container(TypedDict, total=False):
    image: str
    startupProbe: Any
    readinessProbe: Any


class _Spec(TypedDict, total=False):
    nodeName: str
    tolerations: Any
    initContainers: list[_Container] | None
    containers: list[_Container]


class _Rest(TypedDict):
    spec: _Spec


class _Condition(TypedDict, total=False):
    type: str
    status: str


class _Status(TypedDict, total=False):
    phase: str
    startTime: Any
    conditions: list[_Condition] | None


_decode_metadata, _decode_rest, _decode_status = (
    Decoder(_Metadata).decode,
    Decoder(_Rest).decode,
    Decoder(_Status).decode,
)


async def read_pod_outlines(cluster: ClusterVerbs) -> Iterator[Object]:
    """The pods are decoded one at a time."""
    return (
        {"metadata": _decode_metadata(pod.metadata), **_decode_rest(pod.rest), "status": _decode_status(pod.status)}
        for pod in (await cluster.client.list(PODS)).items
    )
