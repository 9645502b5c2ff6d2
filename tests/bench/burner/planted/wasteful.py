"""An operator that marks Greetings as ready, with the waste that its argument names."""

import asyncio
import json
import os
import ssl
import sys
import time
from pathlib import Path

import aiohttp

from orchestrator.client.kubeconfig import load_kubeconfig

GREETINGS = "/apis/example.com/v1/greetings"
READY = {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
WASTE = sys.argv[1]


async def reconcile(session, meta):
    maps = f"/api/v1/namespaces/{meta['namespace']}/configmaps"
    path = f"/apis/example.com/v1/namespaces/{meta['namespace']}/greetings/{meta['name']}"
    child = {"metadata": {"name": meta["name"]}}
    requests = {
        "unchanged": [("PUT", f"{maps}/{meta['name']}", child)],
        "conflicts": [("POST", maps, child)],
        "cacheable": [("GET", path, None)],
        "unselected-list": [("GET", maps, None)],
    }
    for method, url, body in [("POST", maps, child), *requests.get(WASTE, ())]:
        await (await session.request(method, url, json=body)).read()
    await (await session.patch(path, json=READY, headers={"Content-Type": "application/merge-patch+json"})).read()
    if WASTE == "late":
        await asyncio.sleep(0.1)
        end = time.process_time() + 0.2
        while time.process_time() < end:
            await (await session.get(path)).read()


async def watch(session, path):
    async with session.get(path, params={"watch": "true"}) as response:
        response.raise_for_status()
        async for line in response.content:
            obj = json.loads(line)["object"]
            if path == GREETINGS and "status" not in obj:
                await reconcile(session, obj["metadata"])


async def poll(session):
    while WASTE == "polling":
        await (await session.get("/api/v1/namespaces/default")).read()
        await asyncio.sleep(1.5)


async def main():
    access = load_kubeconfig(Path(os.environ["KUBECONFIG"]))
    context = ssl.create_default_context(cadata=access.authority.decode())
    if access.certificate:
        (pair := Path(os.environ["KUBECONFIG"]).with_suffix(".pem")).write_bytes(access.certificate + access.key)
        context.load_cert_chain(pair)
    headers = {"Authorization": f"Bearer {access.token}"} if access.token else {}
    async with aiohttp.ClientSession(
        access.server, connector=aiohttp.TCPConnector(ssl=context), headers=headers
    ) as session:
        paths = [GREETINGS, "/api/v1/secrets" if WASTE == "unselected-watch" else "/api/v1/configmaps"]
        await asyncio.gather(poll(session), *(watch(session, path) for path in paths))


asyncio.run(main())
