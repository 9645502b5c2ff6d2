"""Wrong arguments for actors that are created later are found by ``spawn``."""

from __future__ import annotations

from typing import Any

import pytest

from actors import Jobs, Keyed, Pool, PoolSize, StartFailed, System, child
from tests.actors.cast import Counter, Witness


@pytest.mark.parametrize(
    ("spec", "text"),
    [
        (child(Keyed(Counter)), "Counter cannot be made of a key and 0 arguments: too many"),
        (child(Keyed(Witness)), "missing a required argument: 'diary'"),
        (child(Keyed(Counter())), "expected the class or factory of an actor"),
        (child(Pool, Witness, PoolSize(0, 1)), "Witness cannot be made of 0 arguments"),
        (child(Jobs, child(Counter, 1), PoolSize(0, 1)), "Counter cannot be made of 1 arguments"),
    ],
)
async def test_spawn_fails_before_the_first_message(spec: Any, text: str) -> None:
    """SEMANTICS 5.8"""
    async with System() as system:
        with pytest.raises(StartFailed, match=text):
            await system.spawn(spec)
