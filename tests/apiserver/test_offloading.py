"""Long work runs in worker threads, while the loop serves other requests."""

import asyncio
import threading

import pytest

from actors import LoopClock
from orchestrator.apimachinery.work_budget import LOOP_MICROSECONDS, charge_work
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.offloading import SLICE_BYTES, SLICE_ITEMS, Offloader, call_on_loop, iter_slices
from tests.apiserver.harness import body_of, config_map, start_api_server

LARGE = "x" * 100_000


def work_for(microseconds):
    charge_work(microseconds)
    return threading.current_thread()


@pytest.mark.real_loop
async def test_only_work_beyond_the_budget_moves_to_a_thread():
    offloader, loop_thread = Offloader(LoopClock()), threading.current_thread()
    assert await offloader.run(work_for, LOOP_MICROSECONDS) is loop_thread
    assert await offloader.run(work_for, LOOP_MICROSECONDS + 1) is not loop_thread
    assert await offloader.run_in_thread(call_on_loop, threading.current_thread) is loop_thread
    with pytest.raises(ZeroDivisionError):
        await offloader.run_in_thread(call_on_loop, divmod, 1, 0)
    offloader.close()


async def test_simulated_time_uses_no_thread():
    assert await Offloader(LoopClock()).run(work_for, LOOP_MICROSECONDS + 1) is threading.current_thread()


async def test_a_slice_ends_at_a_number_of_items_or_bytes():
    sizes = [1] * SLICE_ITEMS + [SLICE_BYTES, SLICE_BYTES - 1, 1, 1]
    assert [len(batch) async for batch in iter_slices(sizes, int)] == [SLICE_ITEMS, 1, 2, 1]


@pytest.mark.real_loop
async def test_other_writes_pass_a_heavy_write_but_writes_of_its_object_wait():
    entered, release, loop = asyncio.Event(), threading.Event(), asyncio.get_running_loop()
    unsafe_threads = set()

    def hold_large_objects(write):
        if "large" in (write.new or {}).get("data", {}):
            loop.call_soon_threadsafe(entered.set)
            assert release.wait(60)

    plugins = [
        Plugin("Hold", hold_large_objects, thread_safe=True),
        Plugin("Record", lambda write: unsafe_threads.add(threading.current_thread())),
    ]
    async with start_api_server(plugins=plugins) as api:
        await api.create("configmaps", config_map("a"))
        heavy = asyncio.ensure_future(api.patch("configmaps", "a", {"data": {"large": LARGE}}))
        await entered.wait()
        later = asyncio.ensure_future(api.patch("configmaps", "a", {"data": {"small": "x"}}))
        assert (await api.create("configmaps", config_map("b"))).code == 201
        assert not heavy.done()
        assert not later.done()
        release.set()
        assert set(body_of(await heavy)["data"]) == {"large"}
        assert set(body_of(await later)["data"]) == {"large", "small"}
    assert unsafe_threads == {threading.current_thread()}


@pytest.mark.parametrize("threads", [pytest.param(True, marks=pytest.mark.real_loop), False])
async def test_concurrent_patches_of_an_object_that_becomes_large_are_all_applied_once(threads):
    runs = []
    async with start_api_server(plugins=[Plugin("Count", runs.append)]) as api:
        await api.create("configmaps", config_map("a"))
        runs.clear()
        patches = [{"data": {f"k{number}": LARGE if number == 3 else "x"}} for number in range(20)]
        responses = await asyncio.gather(*(api.patch("configmaps", "a", patch) for patch in patches))
        assert [response.code for response in responses] == [200] * 20
        assert len((await api.get("configmaps", "a"))["data"]) == 20
    assert len(runs) == 20


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_costly_policy_is_evaluated_in_a_thread_and_can_ask_the_authorizer():
    expression = "object.data.all(a, object.data.all(b, a != '')) && !authorizer.path('/a').check('get').allowed()"
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}
    policy = {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": expression}]}
    binding = {"policyName": "a", "validationActions": ["Deny"]}
    threads = []
    plugin = Plugin("Record", lambda write: threads.append(threading.current_thread()), mutates=True, thread_safe=True)
    async with start_api_server(plugins=[plugin]) as api:
        await api.create("validatingadmissionpolicies", {"metadata": {"name": "a"}, "spec": policy})
        await api.create("validatingadmissionpolicybindings", {"metadata": {"name": "a"}, "spec": binding})
        response = await api.create("configmaps", config_map("a", **{f"k{number}": "" for number in range(200)}))
    assert "failed expression" in body_of(response)["message"]
    assert threads[-2] is threading.current_thread()
    assert threads[-1] is not threading.current_thread()
