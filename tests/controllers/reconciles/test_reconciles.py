"""What single reconciles do, also with stale caches and refused requests. The tables are in ``cases/``.

The cases of a table share an API server, because its start takes longer than a case. A table has these fields:

    controller  the name in the registry; ``options`` are arguments of the constructor
    key         a pattern for the queue keys to reconcile
    ignore      patterns for the entries that ``expect`` omits
    given       the objects of every case (see ``objects.py``); a kind without a name has defaults for that kind

A case changes the given objects, where null removes an object. Each woken key is then reconciled once.

    wait        the seconds that pass first
    uncached    changes that the server has, but the caches do not
    expect      all writes, reasons of Events and requeues, in order; ``*`` matches within one entry
    refusing    "REQUEST REASON": the server refuses these requests, and the entries begin again with ``refused``
    refused     repeats the case for each such refusal, and gives the entries that follow the refusal
    stored      fields of objects afterwards; null means absent, and a path selects from a list by position or type
    message     a pattern for the text of the last Event
    woken       the keys that were in the queue
    then        further steps with the same fields, in which the caches have caught up; ``{}`` only reconciles
"""

from fnmatch import fnmatchcase
from ipaddress import IPv4Network
from pathlib import Path

import pytest

from orchestrator.apiserver.config import ServerConfig
from orchestrator.controllers.registry import CONTROLLERS, ControllerEntry
from orchestrator.controllers.stages.claims import StageClaims
from tests.controllers.autoscaling import FakeLoad
from tests.controllers.control_plane import ControlPlaneHarness
from tests.controllers.machines import BASE, Machine
from tests.controllers.reconciles.objects import load_yaml, resolve_times, split_path
from tests.controllers.reconciles.stepper import Stepper

TABLES = {
    f"{path.stem}-{name}": table
    for path in sorted(Path(__file__).with_name("cases").glob("*.yaml"))
    for name, table in load_yaml(path).items()
}
POD_STAGES = ControllerEntry("pod-stages", "stages.controllers:PodStageController", "", ("claims", "address"))
POOL = [IPv4Network("192.0.2.0/28")]
CASE_FIELDS = {"refusing", "refused", "then"}
STEP_FIELDS = {"wait", "uncached", "expect", "stored", "message", "woken"}


def is_match(actual, expected):
    if isinstance(expected, dict) and isinstance(actual, dict):
        return all(is_match(actual.get(name), value) for name, value in expected.items())
    if isinstance(expected, list) and isinstance(actual, list):
        return len(actual) == len(expected) and all(map(is_match, actual, expected, strict=True))
    if isinstance(expected, str) and isinstance(actual, str):
        return fnmatchcase(actual, expected)
    return actual == expected


def read_field(value, path):
    for name in split_path(path):
        if isinstance(value, list):
            value = {entry.get("type", str(position)): entry for position, entry in enumerate(value)}
        value = (value or {}).get(name)
    return value


async def store_objects(stepper, given, changes):
    for title, description in changes.items():
        await stepper.store_object(title, [given.get(title.split()[0], {}), given.get(title, {})], description)


async def run_step(stepper, table, step):
    journal, given = stepper.journal, table.get("given", {})
    journal.entries = []
    await stepper.clock.sleep(step.get("wait", 0))
    await store_objects(stepper, given, {title: step[title] for title in step if title not in STEP_FIELDS})
    await stepper.update_caches()
    await store_objects(stepper, given, step.get("uncached", {}))
    woken = await stepper.reconcile_keys(table.get("key", "*"))
    if "woken" in step:
        assert woken == step["woken"]
    if "expect" in step:
        ignored = table.get("ignore", ())
        entries = [entry for entry in journal.entries if not any(is_match(entry, pattern) for pattern in ignored)]
        assert is_match(entries, step["expect"]), entries
    if "message" in step:
        assert is_match(journal.messages[-1], step["message"]), journal.messages
    for title, fields in resolve_times(step.get("stored", {}), stepper.clock.time()).items():
        obj = await stepper.read_object(title)
        actual = obj and {path: read_field(obj, path) for path in fields or ()}
        assert is_match(actual, fields), f"{title}: {actual}"


async def run_case(harness, table, steps, refusal=""):
    async def ask_node(node, request):
        stepper.journal.entries.append(f"{request.action} directory on {node.name}")
        machine = Machine(node.name)
        machine.error = node.labels.get("error", "")
        return machine.handle_request(request)

    entry = next(entry for entry in (*CONTROLLERS, POD_STAGES) if entry.name == table["controller"])
    measure = FakeLoad(harness.client, harness.system.clock.time).measure  # No pod uses any CPU.
    available = {"base_path": BASE, "ask_node": ask_node, "measure": measure, "pool": POOL}
    available |= {"claims": StageClaims(), "address": lambda: "10.0.0.1"}
    options = {name: available[name] for name in entry.options if name in available}
    stepper = Stepper(harness, entry.controller, options | table.get("options", {}))
    stepper.journal.refusal = refusal
    await stepper.start()
    try:
        await run_step(stepper, table, {title: {} for title in table.get("given", {}) if " " in title} | steps[0])
        for step in steps[1:]:
            await run_step(stepper, table, step)
        await stepper.update_caches()
        await stepper.delete_objects()  # No controller may crash when its objects vanish.
        await run_step(stepper, table, {})
    finally:
        await stepper.stop()
        await harness.settle(-stepper.clock.time() % 1)  # Timestamps have whole seconds.


def iter_variants(name, case):
    """Yield the case itself, and then the case with each refusal, which is checked in the last step."""
    steps = [{field: case[field] for field in case if field not in CASE_FIELDS}, *case.get("then", ())]
    yield name, steps, case.get("refusing", "")
    for refusal, entries in case.get("refused", {}).items():
        last_step = steps[-1] | {"expect": ["refused", *entries], "stored": {}}
        last_step.pop("message", None)
        yield f"{name} ({refusal})", [*steps[:-1], last_step], refusal


@pytest.mark.parametrize("table", TABLES.values(), ids=TABLES)
async def test_reconciles_do_what_the_table_says(table):
    failures = []
    async with ControlPlaneHarness.start(ServerConfig(admission=("OwnerReferencesPermissionEnforcement",))) as harness:
        for name, steps, refusal in (variant for case in table["cases"].items() for variant in iter_variants(*case)):
            try:
                await run_case(harness, table, steps, refusal)
            except Exception as error:
                error.add_note(f"case: {name}")
                failures.append(error)
        if failures:
            raise ExceptionGroup("failed cases", failures)
