"""A write from a template stores the same bytes as one that takes all stages."""

import asyncio
from typing import Any

import pytest
from msgspec.structs import replace

from orchestrator.apimachinery.timestamps import rfc3339, rfc3339_micro
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.writes.template_cache import WriteTemplateCache
from orchestrator.client.protocol import Options, PatchType, Response, Verb
from orchestrator.store.protocol import Range, RangeReply
from tests.apiserver.harness import ApiServerHarness, body_of, pod, request, start_api_server
from tests.apiserver.writes.clocks import FixedStartClock
from tests.apiserver.writes.random_writes import RandomWriter, running_pod_status, scheduled_event, succeeded_pod_status


async def run_random_writes(seed: int, writes: int, *, reuse: bool) -> tuple[list[Any], dict[int, int], int]:
    """The content of the store after ``writes`` writes, the number of responses by status code, and how many writes
    used a template."""
    hits = 0
    apply_template = WriteTemplateCache.apply_template

    def count_hit(self: WriteTemplateCache, write: Any) -> bool:
        nonlocal hits
        is_hit = apply_template(self, write)
        hits += is_hit
        return is_hit

    WriteTemplateCache.apply_template = count_hit  # type: ignore[method-assign]
    try:
        async with start_api_server(ServerConfig(reuse_equal_writes=reuse), clock=FixedStartClock()) as api:
            writers = RandomWriter(api, seed)
            await writers.write(writes)
            reply: RangeReply = await api.system.ref("store").ask(Range(""))
    finally:
        WriteTemplateCache.apply_template = apply_template  # type: ignore[method-assign]
    return [(value.key, value.parts, value.mod_revision, value.fields) for value in reply.values], writers.codes, hits


async def compare_with_and_without_templates(seed: int, writes: int) -> None:
    without, codes, hits_without = await run_random_writes(seed, writes, reuse=False)
    with_templates, codes_with, hits = await run_random_writes(seed, writes, reuse=True)
    assert (codes_with, hits_without) == (codes, 0)
    assert hits > writes / 10
    for left, right in zip(with_templates, without, strict=True):
        assert left == right


@pytest.mark.parametrize("seed", range(2))
async def test_generated_writes_store_the_same_bytes_with_and_without_templates(seed: int) -> None:
    await compare_with_and_without_templates(seed, 150)


@pytest.mark.nightly
@pytest.mark.slow
async def test_ten_thousand_generated_writes_store_the_same_bytes() -> None:
    for seed in range(100, 110):
        await compare_with_and_without_templates(seed, 1000)


@pytest.fixture
def hits(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The names of what was made from a template."""
    names: list[str] = []
    apply_template = WriteTemplateCache.apply_template

    def record_hit(self: WriteTemplateCache, write: Any) -> bool:
        is_hit = apply_template(self, write)
        if is_hit:
            names.append(write.name)
        return is_hit

    monkeypatch.setattr(WriteTemplateCache, "apply_template", record_hit)
    return names


async def report_first_status(api: ApiServerHarness, name: str, address: str, **fields: Any) -> Response:
    """Create a pod, report its first status as a kubelet does, and return the response."""
    metadata = body_of(await api.create("pods", pod(name)))["metadata"]
    body = {
        "metadata": {"uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"]},
        "status": running_pod_status(metadata["uid"], address, **fields),
    }
    return await api.patch("pods", name, body, subresource="status")


async def test_pods_of_one_template_share_theirs_whatever_their_addresses(hits: list[str]) -> None:
    async with start_api_server() as api:
        for number in (2, 20, 200, 250):
            response = await report_first_status(api, f"p{number}", f"10.64.{number}.9")
            entry = next(e for e in body_of(response)["metadata"]["managedFields"] if e.get("subresource") == "status")
            assert f'k:{{"ip":"10.64.{number}.9"}}' in entry["fieldsV1"]["f:status"]["f:podIPs"]
        assert hits == ["p20", "p200", "p250"]


async def test_the_last_reports_of_deleted_pods_share_a_template(hits: list[str]) -> None:
    async def patch_status(api: ApiServerHarness, metadata: Any, new: dict[str, Any]) -> Any:
        preconditions = {name: metadata[name] for name in ("uid", "resourceVersion")}
        return await api.patch(
            "pods", metadata["name"], {"metadata": preconditions, "status": new}, subresource="status"
        )

    async with start_api_server() as api:
        names = [f"p{number}" for number in range(5)]
        for name in names:
            created = body_of(await api.create("pods", pod(name, nodeName="node-1")))["metadata"]
            await patch_status(api, created, running_pod_status(created["uid"], f"10.64.{name[1]}.9"))
        hits.clear()
        for name in names:
            deleted = body_of(await api.delete("pods", name))["metadata"]
            last = body_of(await patch_status(api, deleted, succeeded_pod_status(deleted["uid"], f"10.64.{name[1]}.9")))
            [container] = last["status"]["containerStatuses"]
            assert container["state"]["terminated"]["containerID"] == f"sim://{deleted['uid']}.c.0"
            assert last["status"]["podIP"] == f"10.64.{name[1]}.9"
            entry = next(e for e in last["metadata"]["managedFields"] if e.get("subresource") == "status")
            assert f'k:{{"ip":"10.64.{name[1]}.9"}}' in entry["fieldsV1"]["f:status"]["f:podIPs"]
        assert hits == names[1:]


@pytest.mark.parametrize(
    ("more", "code"), [({"podIP": 7}, 422), ({"containerStatuses": 3}, 422), ({"podIP": "no address"}, 200)]
)
async def test_an_error_in_a_status_is_reported_after_a_good_status(more: dict[str, Any], code: int) -> None:
    async with start_api_server() as api:
        for name in ("good", "better", "best"):
            await report_first_status(api, name, "10.0.0.7")
        assert (await report_first_status(api, "other", "10.0.0.7", **more)).code == code


async def test_a_status_for_another_pod_of_the_same_name_is_refused(hits: list[str]) -> None:
    async with start_api_server() as api:
        await report_first_status(api, "a", "10.0.0.7")
        await report_first_status(api, "c", "10.0.0.9")
        assert hits.pop() == "c"
        metadata = body_of(await api.create("pods", pod("b")))["metadata"]
        for wrong in ({"uid": "another"}, {"resourceVersion": "1"}):
            body = {"metadata": {key: metadata[key] for key in ("uid", "resourceVersion")} | wrong}
            response = await api.patch(
                "pods", "b", body | {"status": running_pod_status("x", "10.0.0.8")}, subresource="status"
            )
            assert response.code in (409, 422)
        assert hits == []


async def test_a_pod_that_differs_takes_all_stages(hits: list[str]) -> None:
    async with start_api_server() as api:
        await api.create("pods", pod())
        assert (await api.create("pods", pod(containers=[]))).code == 422
        assert hits == []


async def test_a_template_ends_when_an_object_changes_that_admission_looks_at(hits: list[str]) -> None:
    async with start_api_server() as api:
        for name in ("one", "two"):
            await api.create("pods", pod())
            assert hits == []
            await api.create("namespaces", {"metadata": {"name": name}})
        await api.create("pods", pod())
        assert hits == []
        second = body_of(await api.create("pods", pod()))
        assert hits == [second["metadata"]["name"]]


async def test_a_pod_is_bound_from_a_template_only_under_its_own_name_and_uid(hits: list[str]) -> None:
    async with start_api_server() as api:
        created = [body_of(await api.create("pods", pod())) for _ in range(5)]
        names = [item["metadata"]["name"] for item in created]
        hits.clear()
        codes = []
        for number, uid in enumerate(("", "", "", "another", created[4]["metadata"]["uid"])):
            name = names[number]
            metadata = {"name": name} | ({"uid": uid} if uid else {})
            body = {"metadata": metadata, "target": {"name": f"node-{number}"}}
            binding = request(Verb.CREATE, "pods", name, body=body, subresource="binding")
            codes.append((await api.ask(binding)).code)
        assert codes == [201, 201, 201, 409, 201]
        assert hits == names[1:3]
        bound = [(await api.get("pods", name))["spec"].get("nodeName") for name in names]
        assert bound == ["node-0", "node-1", "node-2", None, "node-4"]
        listed = await api.list("pods", field_selector="spec.nodeName=node-2")
        assert [item.decode()["metadata"]["name"] for item in listed.items or ()] == [names[2]]


async def test_a_merge_patch_of_another_form_takes_all_stages(hits: list[str]) -> None:
    async with start_api_server() as api:
        await report_first_status(api, "a", "10.0.0.7")
        await report_first_status(api, "c", "10.0.0.9")
        assert hits.pop() == "c"
        await api.create("pods", pod("b"))
        patch = {"status": running_pod_status("x", "10.0.0.8")}
        for kind in (PatchType.STRATEGIC, PatchType.MERGE):
            response = await api.patch("pods", "b", patch, kind, subresource="status")
            assert body_of(response)["status"]["podIP"] == "10.0.0.8"
        assert hits == []


async def test_renewals_of_leases_share_a_template(hits: list[str]) -> None:
    async with start_api_server(clock=FixedStartClock()) as api:

        async def renew(name: str, *, timestamp: str = "", **fields: Any) -> Response:
            timestamp = timestamp or rfc3339_micro(api.system.clock.time())
            return await api.patch("leases", name, {"spec": {"renewTime": timestamp}, **fields})

        names = ["n1", "n20", "n300", "n4000"]
        for name in names:
            owner = {"apiVersion": "v1", "kind": "Node", "name": name, "uid": f"uid-{name:>5}"}
            metadata = {"name": name, "ownerReferences": [owner]}
            await api.create("leases", {"metadata": metadata, "spec": {"holderIdentity": f"{name}.example"}})
        for _ in range(2):
            timestamps = [body_of(await renew(name))["spec"]["renewTime"] for name in names]
            for name, timestamp in zip(names, timestamps, strict=True):
                assert (await api.get("leases", name))["spec"] == {
                    "holderIdentity": f"{name}.example",
                    "renewTime": timestamp,
                }
        assert hits[:3] == ["n20", "n300", "n4000"]
        entries = (await api.get("leases", "n300"))["metadata"]["managedFields"]
        assert 'k:{"uid":"uid- n300"}' in entries[0]["fieldsV1"]["f:metadata"]["f:ownerReferences"]
        hits.clear()
        second = rfc3339_micro(api.system.clock.time())[:19]
        for wrong in (f"{second}.12345Z", f"{second}", "soon", f"{second}.123456+01:00"):
            await renew("n1", timestamp=wrong)
        await renew("n1", metadata={"labels": {"a": "b"}})
        assert hits == []
        assert (await renew("n1", timestamp="soon")).code == 422


@pytest.mark.parametrize("queued_seconds", [0, 3])
async def test_a_template_of_renewals_outlives_the_second_in_which_it_was_made(hits, queued_seconds) -> None:
    async with start_api_server(clock=FixedStartClock()) as api:
        await api.create("leases", {"metadata": {"name": "n1"}, "spec": {"holderIdentity": "n1"}})
        for count in range(6):
            await api.system.clock.sleep(10.0)
            now = api.system.clock.time()
            await api.patch("leases", "n1", {"spec": {"renewTime": rfc3339_micro(now - queued_seconds)}})
            lease = await api.get("leases", "n1")
            assert lease["spec"]["renewTime"] == rfc3339_micro(now - queued_seconds)
            assert [entry["time"] for entry in lease["metadata"]["managedFields"]] == [rfc3339(now)]
            assert len(hits) == max(0, count - 1)


async def test_events_about_several_objects_share_a_template(hits: list[str]) -> None:
    async with start_api_server() as api:
        for number in (1, 20, 300, 4000):
            await api.create("events", scheduled_event(f"e{number}", f"web-{number}"))
        assert hits == ["e20", "e300", "e4000"]
        assert (await api.create("events", scheduled_event("a/b", "web-4"))).code == 422
        assert (await api.create("events", scheduled_event("e1", "web-1"))).code == 409
        stored_event = await api.get("events", "e300")
        assert stored_event["involvedObject"]["uid"] == "uid-web-300"
        assert stored_event["message"] == "assigned default/web-300"
        listed = await api.list("events", field_selector="involvedObject.name=web-20")
        assert [item.decode()["metadata"]["name"] for item in listed.items or ()] == ["e20"]


@pytest.mark.parametrize(
    "invalid", [{"message": "x" * 1025}, {"reportingInstance": "x" * 129}, {"reportingInstance": ""}]
)
async def test_an_event_with_a_time_is_validated_although_it_has_a_template(hits: list[str], invalid: Any) -> None:
    async with start_api_server() as api:
        fields = {"eventTime": "2026-01-01T00:00:00.000000Z", "action": "Binding"}
        for name in ("a", "b", "c"):
            event = scheduled_event(name, name, reportingInstance=f"node-{name}", **fields)
            assert (await api.create("events", event)).code == 201
        assert hits == ["b", "c"]
        assert (
            await api.create("events", event | {"metadata": {"name": "d", "namespace": "default"}} | invalid)
        ).code == 422


@pytest.mark.parametrize("metadata", [{"generateName": "a-"}, {"generateName": "a-", "name": ""}])
async def test_equal_events_get_different_generated_names(metadata: Any) -> None:
    async with start_api_server() as api:
        responses = [await api.create("events", scheduled_event("a", "a", metadata=metadata)) for _ in range(4)]
        names = {body_of(response)["metadata"]["name"] for response in responses}
        assert len(names) == len((await api.list("events")).items) == 4


async def test_equal_bindings_add_their_labels_and_need_the_name_of_the_pod_and_a_node(api):
    async def bind(name, labels, named="", node="n1"):
        await api.create("pods", pod(name) | {"metadata": {"name": name, "labels": labels}})
        body = {"metadata": {"name": named or name, "labels": {"zone": "z"}}, "target": {"name": node}}
        return (await api.create("pods", body, name=name, subresource="binding")).code

    for name, labels in zip("abcde", ({}, {}, {"app": "1"}, {"app": "1"}, {"app": "2"}), strict=True):
        assert await bind(name, labels) == 201
        assert (await api.get("pods", name))["metadata"]["labels"] == labels | {"zone": "z"}
    assert await bind("f", {"app": "1"}, named="other") == 400
    assert await bind("g", {"app": "1"}, node="") >= 400


async def test_renewals_keep_the_time_of_another_manager_of_the_lease(api):
    created = [
        await api.create("leases", {"metadata": {"name": name}, "spec": {"holderIdentity": name}}) for name in "ab"
    ]
    for _ in range(3):
        await asyncio.sleep(10)
        now = api.system.clock.time()
        for lease in (body_of(response)["metadata"] for response in created):
            patch = {"spec": {"renewTime": rfc3339_micro(now)}}
            renewed = body_of(await api.patch("leases", lease["name"], patch, options=Options(field_manager="renewer")))
            times = [entry["time"] for entry in renewed["metadata"]["managedFields"]]
            assert times == [lease["creationTimestamp"], rfc3339(now)]


async def test_a_template_of_renewals_serves_neither_an_unchanged_nor_an_invalid_time(api):
    await api.create("leases", {"metadata": {"name": "a"}, "spec": {"holderIdentity": "a"}})
    times = [*map(rfc3339_micro, (1, 2, 3, 3)), "soon"]
    *_, renewed, repeated, invalid = [await api.patch("leases", "a", {"spec": {"renewTime": time}}) for time in times]
    assert (repeated.revision, invalid.code) == (renewed.revision, 422)


async def test_a_template_hides_neither_a_taken_name_nor_a_duplicate_field(api):
    assert [(await api.create("pods", pod("a"))).code for _ in range(2)] == [201, 409]
    create = request(Verb.CREATE, "pods", body=pod())
    await api.ask(create)
    assert (await api.ask(replace(create, problems=('duplicate field "spec"',)))).warnings == (
        'duplicate field "spec"',
    )
