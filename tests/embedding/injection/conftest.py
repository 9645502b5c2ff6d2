"""An HTTPS client of the cluster that the module's fixture ``served`` starts."""

import base64
import json
import ssl

import aiohttp
import pytest


@pytest.fixture
async def http(served, tmp_path):
    config = json.loads(served.kubeconfig())
    server, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
    context = ssl.create_default_context(cadata=base64.b64decode(server["certificate-authority-data"]).decode())
    (tmp_path / "pem").write_bytes(b"".join(base64.b64decode(data) for data in user.values()))
    context.load_cert_chain(tmp_path / "pem")
    connector = aiohttp.TCPConnector(ssl=context)
    async with aiohttp.ClientSession(server["server"], connector=connector, headers={"User-Agent": "mine"}) as session:
        yield session
