"""Creates and deletes objects with new names in rounds, and finds what keeps growing."""

from pathlib import Path

import yaml

from podium import Behaviour, Cluster, Rule
from tests.census.counting import find_growth, take_census

ROUNDS, CYCLES = 3, 3
BOUNDED = {
    "Cell.routes": "65,536 routes",
    "Codec.routes": "65,536 routes",
    "Codec.tables": "65,536 routes",
    "DeviceState._search_results": "MAX_CACHED_SPECS",
    "EventWriter._buckets": "MAX_CACHE_ENTRIES",
    "EventWriter._written_events": "MAX_CACHE_ENTRIES",
    "FieldIndex._shared": "MAX_SHARED",
    "GarbageCollector._absent_owners": "MAX_ABSENT",
    "NoOpCache._no_ops": "MAX_NO_OPS",
    "NodeResults._tables": "MAX_TABLES",
    "Pace._runs": "4,096 keys",
    "PartDecoder._parts": "MAX_SHARED_BYTES",
    "PodCounters._counters": "MAX_COUNTERS",
    "ResourceCatalog._changes": "MAX_REMOVED",
    "SelectorIndex._entries": "MAX_COUNTERS",
    "SimulatedDisk._entries": "SNAPSHOT_BYTES",
    "_RecentRevisions._young": "MAX_REVISIONS",
    "_TrieNode.children": "MAX_COUNTERS",
}
"""The containers that do not reach their limit in so few rounds, each with that limit."""


async def run_cycle(cluster, number):
    name, text = f"cycle-{number}", Path(__file__).with_name("objects.yaml").read_text()
    text = text.replace("POD", "containers: [{name: a, image: NAME}]").replace("NAME", name)
    created = []
    for obj in yaml.safe_load(text.replace("NUMBER", str(2000 + number))):
        created += await cluster.apply({"metadata": {"name": name}, **obj}, namespace=name)
        await cluster.advance(seconds=1)
    await cluster.advance(seconds=30)
    await cluster.list(f"widgets.{name}.test", namespace=name, selector="a=b")
    for obj in reversed(created):
        if "namespace" not in obj["metadata"]:
            await cluster.delete(obj["kind"], obj["metadata"]["name"])


async def find_leaks():
    """The sizes of each container that grows with every cycle and has no known limit."""
    censuses = []
    async with Cluster(nodes=1, clock="virtual", behaviours=[Rule(Behaviour(log_lines=("started",)))]) as cluster:
        for first in range(0, ROUNDS * CYCLES, CYCLES):
            for number in range(first, first + CYCLES):
                await run_cycle(cluster, number)
            await cluster.advance(hours=2)  # Events and the store's history expire.
            censuses.append(take_census())
    return {name: sizes for name, sizes in find_growth(censuses, CYCLES).items() if name not in BOUNDED}
