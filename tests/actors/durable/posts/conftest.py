import pytest

from actors.testing import MemoryStore
from tests.actors.durable.posts.office import ACTIONS, STARTS, open_office


@pytest.fixture
def store():
    ACTIONS.clear()
    STARTS.clear()
    return MemoryStore(seconds=0.001)


@pytest.fixture
async def office(store):
    async with open_office(store) as office:
        yield office
