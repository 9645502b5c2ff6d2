import asyncio

import pytest

from actors import Refused
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flowcontrol.fairness import MAX_RUNNING_PER_USER
from orchestrator.client.protocol import MAX_BATCH_REQUESTS, Batch, BatchRequest, Identity, Request, Response, Verb
from orchestrator.store.protocol import StatusReply, StoreStatus
from tests.apiserver.authorization.callers import as_remote_user
from tests.apiserver.harness import ADMIN, ApiServerHarness, body_of, config_map, pod, request, start_api_server


async def send_batches(api: ApiServerHarness, *batches: Batch) -> list[list[Response]]:
    """The replies to batches of many in one message."""
    replies: list[list[Response]] = (await api.api.ask(BatchRequest(list(batches)))).replies
    return replies


async def count_commits(api: ApiServerHarness) -> int:
    status: StatusReply = await api.system.ref("store").ask(StoreStatus())
    return status.commits


async def test_each_of_a_batch_is_answered_alone_and_in_order() -> None:
    async with start_api_server() as api:
        first, bad, second = await api.batch(
            request(Verb.CREATE, "configmaps", body=config_map("a")),
            request(Verb.CREATE, "configmaps", body=config_map("Not A Name")),
            request(Verb.CREATE, "configmaps", body=config_map("b")),
        )
        assert (first.code, bad.code, second.code) == (201, 422, 201)
        assert first.revision < second.revision


async def test_two_writes_of_one_object_go_one_after_the_other() -> None:
    async with start_api_server() as api:
        created, changed, deleted = await api.batch(
            request(Verb.CREATE, "configmaps", body=config_map("a", x="1")),
            request(Verb.UPDATE, "configmaps", "a", body=config_map("a", x="2")),
            request(Verb.DELETE, "configmaps", "a"),
        )
        assert (created.code, changed.code, deleted.code) == (201, 200, 200)
        assert body_of(changed)["data"] == {"x": "2"}


async def test_a_single_request_does_not_wait_behind_a_burst_of_batches() -> None:
    def burst(number: int) -> list[Request]:
        names = (f"b{number}-{index}" for index in range(MAX_BATCH_REQUESTS))
        return [request(Verb.CREATE, "configmaps", body=config_map(name)) for name in names]

    async with start_api_server() as api:
        batches = [asyncio.create_task(api.batch(*burst(number))) for number in range(4)]
        await asyncio.sleep(0)
        alone = await api.create("configmaps", config_map("alone"))
        last = [(await batch)[-1].revision for batch in batches]
        assert alone.revision < sorted(last)[2]


async def test_equal_creates_share_their_spec_and_have_names_of_their_own() -> None:
    async with start_api_server() as api:
        responses = await api.batch(*(request(Verb.CREATE, "pods", body=pod()) for _ in range(20)))
        objects = [response.object for response in responses if response.object is not None]
        assert len({obj.rest for obj in objects}) == 1
        assert len({obj.decode_metadata()["name"] for obj in objects}) == 20
        assert len({obj.decode_metadata()["uid"] for obj in objects}) == 20


async def test_a_template_ends_when_admission_would_decide_otherwise() -> None:
    async with start_api_server() as api:
        await api.batch(*(request(Verb.CREATE, "pods", body=pod()) for _ in range(2)))
        limits = {"type": "Container", "default": {"cpu": "1"}}
        await api.create("limitranges", {"metadata": {"name": "l"}, "spec": {"limits": [limits]}})
        (later,) = await api.batch(request(Verb.CREATE, "pods", body=pod()))
        assert body_of(later)["spec"]["containers"][0]["resources"]["limits"] == {"cpu": "1"}


async def test_a_batch_is_authorized_request_by_request() -> None:
    async with start_api_server() as api:
        responses = await api.as_("jane", "system:authenticated").batch(request(Verb.CREATE, "pods", body=pod()))
        assert [response.code for response in responses] == [403]


async def test_permission_for_one_name_does_not_cover_the_others_of_a_batch() -> None:
    async with start_api_server() as api:
        rule = {"verbs": ["update"], "apiGroups": [""], "resources": ["configmaps"], "resourceNames": ["mine"]}
        await api.create("roles", {"metadata": {"name": "r"}, "rules": [rule]})
        subject = {"kind": "User", "name": "jane", "apiGroup": "rbac.authorization.k8s.io"}
        role = {"kind": "Role", "name": "r", "apiGroup": "rbac.authorization.k8s.io"}
        await api.create("rolebindings", {"metadata": {"name": "b"}, "roleRef": role, "subjects": [subject]})
        for name in ("mine", "other"):
            await api.create("configmaps", config_map(name))
        updates = [request(Verb.UPDATE, "configmaps", name, body=config_map(name, x="1")) for name in ("mine", "other")]
        responses = await api.as_("jane", "system:authenticated").batch(*updates, *reversed(updates))
        assert [response.code for response in responses] == [200, 403, 403, 200]


async def test_a_node_writes_its_own_node_in_a_batch_and_no_other() -> None:
    async with start_api_server() as api:
        for name in ("n1", "n2"):
            await api.create("nodes", {"metadata": {"name": name}})
        updates = [request(Verb.UPDATE, "nodes", name, body={"metadata": {"name": name}}) for name in ("n1", "n2")]
        responses = await api.as_("system:node:n1", "system:nodes").batch(*updates)
        assert [response.code for response in responses] == [200, 403]


async def test_reads_of_a_batch_are_answered_in_their_places_and_after_its_writes() -> None:
    async with start_api_server() as api:
        before, created, after = await api.batch(
            request(Verb.GET, "configmaps", "a"),
            request(Verb.CREATE, "configmaps", body=config_map("a", x="1")),
            request(Verb.GET, "configmaps", "a"),
        )
        assert (before.code, created.code, after.code) == (200, 201, 200)
        assert body_of(before) == body_of(after)


async def test_batches_of_one_user_past_its_seats_wait_and_are_all_done() -> None:
    async with start_api_server() as api:
        crowd = MAX_RUNNING_PER_USER + 20
        node = api.as_("system:node:n1", "system:nodes")
        await api.create("nodes", {"metadata": {"name": "n1"}})
        update = request(Verb.UPDATE, "nodes", "n1", body={"metadata": {"name": "n1"}})
        batches = [asyncio.create_task(node.batch(update)) for _ in range(crowd)]
        replies = await asyncio.gather(*batches)
        assert [response.code for (response,) in replies] == [200] * crowd


async def test_batches_of_many_in_one_message_are_each_authorized_and_answered_as_if_alone() -> None:
    async with start_api_server() as api:
        await api.batch(*(request(Verb.CREATE, "nodes", body={"metadata": {"name": name}}) for name in ("n1", "n2")))
        updates = [request(Verb.UPDATE, "nodes", name, body={"metadata": {"name": name}}) for name in ("n1", "n2")]
        first, second, nobody = await send_batches(
            api,
            Batch(Identity("system:node:n1", ("system:nodes",)), updates),
            Batch(Identity("system:node:n2", ("system:nodes",)), list(reversed(updates))),
            Batch(Identity("jane", ("system:authenticated",)), updates),
        )
        assert [response.code for response in first] == [200, 403]
        assert [response.code for response in second] == [200, 403]
        assert [response.code for response in nobody] == [403, 403]


async def test_a_message_of_many_batches_is_one_proposal_where_all_are_writes() -> None:
    async with start_api_server() as api:
        batches = [
            Batch(ADMIN, [request(Verb.CREATE, "configmaps", body=config_map(f"{letter}{n}")) for n in range(3)])
            for letter in "abc"
        ]
        before = await count_commits(api)
        replies = await send_batches(api, *batches)
        assert [[response.code for response in reply] for reply in replies] == [[201] * 3] * 3
        assert await count_commits(api) == before + 1


async def test_a_batch_that_also_reads_does_not_change_the_answers_of_those_beside_it() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", x="1"))
        read, write = request(Verb.GET, "configmaps", "a"), request(Verb.CREATE, "configmaps", body=config_map("b"))
        reads, writes = await send_batches(api, Batch(ADMIN, [read, read]), Batch(ADMIN, [write]))
        assert [response.code for response in reads] == [200, 200]
        assert body_of(reads[0])["data"] == {"x": "1"}
        assert [response.code for response in writes] == [201]


async def test_more_requests_in_one_message_than_a_batch_may_have_are_refused() -> None:
    async with start_api_server() as api:
        half = [
            request(Verb.CREATE, "configmaps", body=config_map(f"c{n}")) for n in range(MAX_BATCH_REQUESTS // 2 + 1)
        ]
        with pytest.raises(Refused, match=f"at most {MAX_BATCH_REQUESTS} requests, found {2 * len(half)}"):
            await send_batches(api, Batch(ADMIN, half), Batch(ADMIN, half))


async def test_messages_of_many_past_their_seats_wait_and_are_all_done() -> None:
    async with start_api_server() as api:
        crowd = MAX_RUNNING_PER_USER + 20
        pending = [
            send_batches(api, Batch(ADMIN, [request(Verb.CREATE, "configmaps", body=config_map(f"c{number}"))]))
            for number in range(crowd)
        ]
        replies = await asyncio.gather(*pending)
        assert [response.code for ((response,),) in replies] == [201] * crowd


async def test_an_empty_batch_gets_an_empty_reply(api):
    assert await api.batch() == []


async def test_a_remote_request_is_served_without_flow_control():
    async with start_api_server(ServerConfig(seats=0)) as api:
        assert (await as_remote_user(api, "root", "system:masters").list("pods")).code == 200
