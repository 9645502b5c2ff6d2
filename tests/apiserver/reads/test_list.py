from asyncio import Queue

import pytest

from orchestrator.client.protocol import Options, Verb
from orchestrator.store.protocol import Changes
from tests.apiserver.harness import body_of, config_map, pod, request, start_api_server
from tests.apiserver.reads.objects import create_config_maps, item_names


async def test_pages_hold_the_revision_of_the_first() -> None:
    async with start_api_server() as api:
        await create_config_maps(api)
        first = await api.list("configmaps", limit=2)
        await api.create("configmaps", config_map("c11"))
        rest = await api.list("configmaps", limit=9, continue_token=first.continue_token)
        assert (item_names(first), first.remaining) == (["c0", "c1"], 3)
        assert item_names(rest) == ["c2", "c3", "c4"]


async def test_a_page_of_selected_objects_is_full() -> None:
    async with start_api_server() as api:
        await create_config_maps(api)
        page = await api.list("configmaps", limit=2, label_selector="even=True")
        rest = await api.list("configmaps", limit=2, label_selector="even=True", continue_token=page.continue_token)
        assert (item_names(page), item_names(rest)) == (["c0", "c2"], ["c4"])


async def test_a_revision_that_is_not_yet_is_a_timeout_with_its_cause() -> None:
    async with start_api_server() as api:
        status = body_of(await api.list("configmaps", resource_version="999999"))
        assert status["code"] == 504
        assert status["details"]["causes"][0]["reason"] == "ResourceVersionTooLarge"


async def test_pods_are_listed_by_their_node() -> None:
    async with start_api_server() as api:
        await api.create("pods", pod("a", nodeName="n1"))
        await api.create("pods", pod("b", nodeName="n2"))
        assert item_names(await api.list("pods", field_selector="spec.nodeName=n2")) == ["b"]


async def test_a_watch_begins_where_its_list_ended() -> None:
    async with start_api_server() as api:
        listed = await api.list("configmaps")
        await api.create("configmaps", config_map("a"))
        watch_response, frames = await api.watch("configmaps", resource_version=str(listed.revision))
        await api.create("configmaps", config_map("b"))
        seen: list[str] = []
        while len(seen) < 2:
            frame = await frames.get()
            seen += [event.value.key for event in frame.events]
        assert watch_response.code == 200
        assert seen == ["core/configmaps/default/a", "core/configmaps/default/b"]


async def test_a_watch_without_revision_gives_the_state_first() -> None:
    async with start_api_server() as api:
        await create_config_maps(api, 2)
        watch_response, _ = await api.watch(
            "configmaps", send_initial_events=True, resource_version_match="NotOlderThan"
        )
        assert item_names(watch_response) == ["c0", "c1"]


@pytest.mark.parametrize("namespace", ["", "default"])
@pytest.mark.parametrize(
    ("selector", "expected"),
    [("metadata.name=a", ["a"]), ("metadata.name=a,spec.nodeName=n2", []), ("metadata.name=b,spec.nodeName=n2", ["b"])],
)
async def test_the_state_before_a_watch_is_what_a_list_selects(
    selector: str, expected: list[str], namespace: str
) -> None:
    async with start_api_server() as api:
        await api.create("pods", pod("a", nodeName="n1"))
        await api.create("pods", pod("b", nodeName="n2"))
        options = Options(field_selector=selector)
        listed = await api.ask(request(Verb.LIST, "pods", namespace=namespace, options=options))
        watch_response = await api.watch_with(
            request(Verb.WATCH, "pods", namespace=namespace, options=options), Queue()
        )
        assert item_names(listed) == item_names(watch_response) == expected


async def test_initial_events_need_their_match() -> None:
    async with start_api_server() as api:
        watch_response, _ = await api.watch("configmaps", send_initial_events=True)
        assert watch_response.code == 422


async def test_an_object_that_leaves_the_selection_is_seen_as_deleted() -> None:
    async with start_api_server() as api:
        await create_config_maps(api, 1)
        revision = (await api.list("configmaps")).revision
        _, frames = await api.watch("configmaps", resource_version=str(revision), label_selector="even=True")
        await api.patch("configmaps", "c0", {"metadata": {"labels": {"even": "no"}}})
        frame: Changes = await frames.get()
        assert [(event.deleted, event.value.key) for event in frame.events] == [(True, "core/configmaps/default/c0")]


async def test_a_list_whose_revision_was_compacted_goes_on_at_the_current_one() -> None:
    async with start_api_server() as api:
        await create_config_maps(api, 10)
        first = await api.list("configmaps", limit=3)
        await api.create("configmaps", config_map("c00"))
        await api.create("configmaps", config_map("c9a"))
        await api.compact()
        expired = await api.list("configmaps", limit=3, continue_token=first.continue_token)
        status = body_of(expired)
        assert (expired.code, status["reason"]) == (410, "Expired")
        assert "or use the continue token in this response" in status["message"]
        old = await api.list("configmaps", resource_version=str(first.revision), resource_version_match="Exact")
        assert body_of(old)["message"] == "The resourceVersion for the provided list is too old."
        pages = [await api.list("configmaps", limit=3, continue_token=status["metadata"]["continue"])]
        assert pages[0].revision > first.revision
        while pages[-1].continue_token:
            pages.append(await api.list("configmaps", limit=3, continue_token=pages[-1].continue_token))
        assert [item_names(page) for page in pages] == [["c3", "c4", "c5"], ["c6", "c7", "c8"], ["c9", "c9a"]]
        assert [page.remaining for page in pages] == [5, 2, None]
        assert {page.revision for page in pages} == {pages[0].revision}
