"""Watches and lists of the API server."""

from collections import Counter
from collections.abc import Callable
from functools import partial

from actors import Actor
from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster
from bench.growth.objects import Object, build_labels, build_object
from orchestrator.client import requests
from orchestrator.client.kinds import EVENTS
from orchestrator.client.protocol import Options
from orchestrator.store.protocol import Changes, WatchFrame
from podium import Cluster

TRACED = ("apiserver/reads", "store/mvcc")
PAGE_SIZE = 2
SHARED_LISTS = dict.fromkeys(
    ("_iter_slice_keys", "KeyTree._iter_slices", "_read_filtered_page", "FieldIndex.find_keys"),
    "receives the sorted keys of an index without a copy",
)

Selection = tuple[str, str, str]
"""A namespace, a label selector and a field selector."""


def format_labels(number: int) -> str:
    return ",".join(f"{key}={value}" for key, value in build_labels(number).items())


SELECTIONS: dict[str, Callable[[int], Selection]] = {
    "name": lambda number: ("default" if number % 2 else "", "", f"metadata.name=app-{number}"),
    "namespace": lambda number: (f"team-{number}", "", ""),
    "label": lambda number: ("default", format_labels(number), ""),
    "field": lambda number: ("default", "", f"involvedObject.kind=Pod,involvedObject.name=app-{number}"),
}


class EventCounter(Actor):
    def __init__(self, counts: Counter[str]) -> None:
        self._counts = counts

    async def receive(self, message: WatchFrame) -> None:
        assert isinstance(message, Changes), message
        self._counts[message.tag] += len(message.events)


def build_event(number: int, namespace: str) -> Object:
    pod = {"kind": "Pod", "namespace": namespace, "name": f"app-{number}"}
    metadata = {"namespace": namespace, "labels": build_labels(number)}
    return build_object("v1", "Event", f"app-{number}", metadata=metadata, involvedObject=pod, type="Warning")


async def create_namespaces(cluster: Cluster, selections: list[Selection]) -> None:
    for namespace in sorted({namespace for namespace, _, _ in selections} - {"", "default"}):
        await cluster.apply(build_object("v1", "Namespace", namespace))
    await cluster.advance(1)


async def watch_and_list(select: Callable[[int], Selection], size: int, measured: Measured) -> None:
    selections = list(map(select, range(size)))
    counts: Counter[str] = Counter()
    async with build_cluster() as cluster:
        await create_namespaces(cluster, selections)
        client = cluster.client
        watchers = [await cluster.system.spawn(EventCounter, counts) for _ in selections]
        with measured():
            for number, (namespace, labels, fields) in enumerate(selections):
                request = requests.watch(EVENTS, namespace, labels=labels, fields=fields)
                await client.transport.watch(request, watchers[number], str(number))
            for number, (namespace, labels, fields) in enumerate(selections):
                await client.create(EVENTS, build_event(number, namespace or "default"))
                listing = await client.list(EVENTS, namespace or None, labels=labels, fields=fields)
                assert len(listing.items) == 1
            await cluster.advance(1)
            for watcher in watchers:
                await cluster.system.stop_actor(watcher)
            await cluster.advance(1)
    assert list(counts.values()) == [1] * size, counts


for criterion, selection in SELECTIONS.items():
    workload = partial(watch_and_list, selection)
    workload.__doc__ = f"Objects that each have an open watch and are listed, by {criterion}."
    register_axis(f"watches-and-lists-by-{criterion}", 200, traced=TRACED, known_scans=SHARED_LISTS)(workload)


@register_axis("list-pages", 200, traced=TRACED, known_scans=SHARED_LISTS)
async def list_pages(size: int, measured: Measured) -> None:
    """Objects that are listed in small pages: all, by a shared label, and by a selector that has no index."""
    async with build_cluster() as cluster:
        await cluster.apply(build_object("v1", "Namespace", "shop"))
        for number in range(size):
            await cluster.client.create(EVENTS, build_event(number, "shop"))
        with measured():
            for labels in ("", "app.kubernetes.io/name=shop", "app.kubernetes.io/name!=blog"):
                token, count = "", 0
                while token or not count:
                    options = Options(label_selector=labels, limit=PAGE_SIZE, continue_token=token)
                    page = await cluster.client.request(requests.list_(EVENTS, "shop", options))
                    assert page.items
                    token, count = page.continue_token, count + len(page.items)
                assert count == size
