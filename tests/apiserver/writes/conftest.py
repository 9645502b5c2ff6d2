import pytest

from tests.apiserver.harness import start_api_server


@pytest.fixture
async def api():
    async with start_api_server() as api:
        yield api
