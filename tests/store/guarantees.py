"""Runs a test for every guarantee of the store's conformance suite."""

from collections.abc import Awaitable, Callable

import pytest

from tests.store.conformance import GUARANTEES, RunningStore

Guarantee = Callable[[RunningStore], Awaitable[None]]
every_promise = pytest.mark.parametrize("promise", GUARANTEES, ids=lambda promise: promise.__name__)
