"""A request that ends early is freed at once, because the daemon rarely collects garbage."""

import pytest

from tests.apiserver.http.protocols.harness import (
    PROTOCOLS,
    count_leftovers,
    disable_garbage_collector,
    encode_config_map,
    start_scene,
)
from tests.apiserver.http.secured_server import CONFIG_MAPS

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]
UPLOAD = {"method": "POST", "body": encode_config_map("upload", 900_000), "upload_limit": 500_000}
REQUESTS = {
    "list": {"path": CONFIG_MAPS, "is_reading": False},
    "watch": {"path": f"{CONFIG_MAPS}?watch=1", "is_reading": False},
    "idle watch": {"path": f"{CONFIG_MAPS}?watch=1&labelSelector=absent"},
    "upload": {"path": CONFIG_MAPS, **UPLOAD},
    "refused upload": {"path": CONFIG_MAPS, "headers": {"impersonate-user": "nobody"}, **UPLOAD},
}


@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.parametrize("ending", ["cancel", "disconnect", "time limit"])
@pytest.mark.parametrize("name", REQUESTS)
async def test_a_request_that_ends_early_is_freed_without_the_garbage_collector(protocol, name, ending):
    async with start_scene(protocol) as scene:
        client = await scene.add_user("ann")
        await scene.store_megabytes(8 if name in ("list", "watch") else 0)
        with disable_garbage_collector():
            before = count_leftovers()
            call = client.open(**REQUESTS[name])
            await scene.run(1)
            if ending == "time limit":
                await scene.run(75)
            if ending == "disconnect":
                client.disconnect()
            else:
                client.cancel(call)
            await scene.run(1)
            assert not (leftovers := count_leftovers() - before), str(leftovers)
