"""A wait that times out must fail its test."""

import asyncio

import pytest

from tests.support.polling import block_until, wait_until


async def test_a_wait_returns_the_first_true_result():
    results = iter([None, 0, "ready", None, "ready again"])
    assert await wait_until(lambda: next(results)) == "ready"
    assert await wait_until(lambda: asyncio.sleep(1, next(results))) == "ready again"


@pytest.mark.parametrize("condition", [lambda: False, lambda: asyncio.sleep(0), lambda: asyncio.sleep(60, True)])
async def test_a_wait_fails_at_its_timeout(condition):
    with pytest.raises(AssertionError, match="the rollout: not within 5 s"):
        await wait_until(condition, timeout_seconds=5, description="the rollout")


def test_a_blocking_wait_retries_only_the_given_errors_and_reports_the_last():
    with pytest.raises(AssertionError, match="last result: KeyError"):
        block_until(lambda: {}["status"], timeout_seconds=0, retry_on=KeyError)
    with pytest.raises(KeyError):
        block_until(lambda: {}["status"], retry_on=OSError)
