import pytest

from orchestrator.apiserver.reads import list as lists
from tests.apiserver.cache_simulation import simulate

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


async def test_cached_answers_equal_fresh_answers():
    assert (await simulate(1))["200"] > 50


async def test_a_list_cache_that_ignores_definitions_is_found(monkeypatch):
    monkeypatch.setattr(lists, "stamp_list", lambda call, stored: stored)
    with pytest.raises(AssertionError, match="namespaces/default/widgets"):
        await simulate(1)
