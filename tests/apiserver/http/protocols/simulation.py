"""Ordinary heavy clients: slow links, latency, pauses, cancellation at every stage, refused uploads and bursts.

Each seed runs over HTTP/1.1 and over HTTP/2. Both must give the expected results, and must leave nothing behind that
only the garbage collector could free. Small buffers make a list of 1 MB block as a list of many megabytes would.
"""

import asyncio
import gc
import json
import logging
import math
import zlib
from collections import Counter
from dataclasses import dataclass
from logging.handlers import BufferingHandler
from random import Random

from tests.apiserver.harness import config_map
from tests.apiserver.http.protocols.harness import (
    PROTOCOLS,
    count_leftovers,
    disable_garbage_collector,
    encode_config_map,
    start_scene,
)
from tests.apiserver.http.secured_server import CONFIG_MAPS

OBJECTS, OBJECT_BYTES = 10, 100_000
WRITES = "/api/v1/namespaces/kube-system/configmaps"
STATUSES = {
    "get": 200,
    "list": 200,
    "watch": 200,
    "long selector": 200,
    "missing": 404,
    "write": 201,
    "forbidden": 403,
    "unauthorized": 401,
    "too large": 413,
}
STAGES = {
    "at once": lambda call: True,
    "in the upload": lambda call: call.uploaded >= len(call.body) // 2,
    "after the upload": lambda call: call.uploaded == len(call.body),
    "after the headers": lambda call: call.status is not None,
    "in the response": lambda call: len(call.received) > OBJECT_BYTES,
}
REQUIRED_EVENTS = (*STATUSES, *(f"cancelled {stage}" for stage in STAGES), "burst", "paused")


@dataclass
class Action:
    kind: str
    starts_at: float
    size: int
    cancelled: str | None
    pause_seconds: float


@dataclass
class Plan:
    bytes_per_second: float
    latency: float
    window: int
    actions: list[Action]
    has_burst: bool


def draw_plan(random):
    def draw_action(kind, starts_at, sizes):
        cancelled = random.choice(list(STAGES)) if random.random() < 0.35 else None
        return Action(kind, starts_at, random.choice(sizes), cancelled, random.choice((0, 0, 0, 1.5)))

    kinds = random.choices([*STATUSES, "list", "write"], k=random.randint(5, 12))
    actions = [draw_action(kind, random.random(), (100, 40_000, 300_000, 700_000)) for kind in kinds]
    if has_burst := random.random() < 0.4:
        kind, starts_at = random.choice(("write", "missing", "forbidden", "unauthorized")), random.random()
        actions += [draw_action(kind, starts_at, (100, 40_000)) for _ in range(random.randint(17, 40))]
    speed, latency = random.choice((math.inf, 4e6, 1e6)), random.choice((0, 0, 0.1))
    return Plan(speed, latency, random.choice((128 << 10, 1 << 20, 4 << 20)), actions, has_burst)


def open_call(clients, action, number):
    ann, body = clients["ann"], encode_config_map(f"written-{number}", action.size)
    match action.kind:
        case "get" | "missing":
            return ann.open(f"{CONFIG_MAPS}/{'object-0' if action.kind == 'get' else 'missing'}")
        case "list":
            return ann.open(CONFIG_MAPS)
        case "watch":
            return ann.open(f"{CONFIG_MAPS}?watch=1&timeoutSeconds=1")
        case "long selector":
            return ann.open(f"{CONFIG_MAPS}?labelSelector=a+in+({','.join(f'{value:060}' for value in range(1100))})")
        case "too large":
            return ann.open(WRITES, "POST", bytes(4 << 20))
    return clients.get(action.kind, ann).open(WRITES, "POST", body)


def summarize(call):
    """The status, and the names and checksums of the objects in the response."""
    if call.outcome != "complete":
        return call.outcome, []
    documents = [json.loads(line) for line in call.received.splitlines()]
    objects = [item for each in documents for item in each.get("items", [each.get("object", each)]) if "data" in item]
    return call.status, [(obj["metadata"]["name"], zlib.crc32(obj["data"]["text"].encode())) for obj in objects]


def predict(action, number):
    stored = [(f"object-{index}", zlib.crc32(str(index).encode() * OBJECT_BYTES)) for index in range(OBJECTS)]
    written = [(f"written-{number}", zlib.crc32(b"x" * action.size))]
    objects = {"get": stored[:1], "list": stored, "watch": stored, "write": written}
    return STATUSES[action.kind], objects.get(action.kind, [])


async def perform_actions(scene, clients, plan, counts):
    """Returns the call of each action."""
    loop, calls = asyncio.get_running_loop(), {}
    began = loop.time()

    def advance_actions():
        for number, action in enumerate(plan.actions):
            if (elapsed := loop.time() - began - action.starts_at) < 0:
                continue
            if number not in calls:
                calls[number] = open_call(clients, action, number)
                continue
            call = calls[number]
            call.is_reading = elapsed >= action.pause_seconds
            if action.cancelled and not call.outcome and STAGES[action.cancelled](call):
                clients.get(action.kind, clients["ann"]).cancel(call)
                counts[f"cancelled {action.cancelled}"] += 1
        return len(calls) == len(plan.actions) and all(call.outcome for call in calls.values())

    await scene.run_until(advance_actions, seconds=50)
    return [calls[number] for number in range(len(plan.actions))]


async def run_plan(plan, protocol, counts):
    async with start_scene(protocol, send_buffer=64 << 10) as scene:
        tokens = {
            "ann": await scene.server.create_user("ann", "cluster-admin"),
            "forbidden": await scene.server.create_user("bob"),
            "unauthorized": "wrong",
        }
        clients = {name: scene.add_client(token) for name, token in tokens.items()}
        for client in clients.values():
            client.bytes_per_second, client.latency, client.window = plan.bytes_per_second, plan.latency, plan.window
        for index in range(OBJECTS):
            await scene.server.api.create("configmaps", config_map(f"object-{index}", text=str(index) * OBJECT_BYTES))
        with disable_garbage_collector():
            before = count_leftovers()
            calls = await perform_actions(scene, clients, plan, counts)
            await scene.run(1.5)
            assert not (leftovers := count_leftovers() - before), f"{protocol} has left {leftovers}"
        for usage in scene.server.api.http_server._server._http2_usage.values():
            assert (usage.streams, usage.unread_bytes) == (0, 0), f"{protocol} has left {usage}"
    for number, (action, call) in enumerate(zip(plan.actions, calls, strict=True)):
        if call.outcome != "cancelled":
            found = summarize(call)
            assert found == predict(action, number), f"{protocol}: {action} got {found}"
            counts.update([action.kind, *["paused"] * bool(action.pause_seconds)])


async def simulate(seed, protocol):
    plan = draw_plan(Random(seed))
    counts = Counter(burst=int(plan.has_burst))
    errors = BufferingHandler(1000)
    errors.setLevel(logging.ERROR)
    logging.root.addHandler(errors)
    try:
        await run_plan(plan, protocol, counts)
    finally:
        logging.root.removeHandler(errors)
    assert [record.getMessage() for record in errors.buffer] == []
    return counts


def prepare_process():
    run_seed(0)
    gc.collect()
    gc.freeze()  # Each seed looks through all objects several times.


def run_seed(seed):
    return sum((asyncio.run(simulate(seed, protocol)) for protocol in PROTOCOLS), Counter())
