"""Keyword arguments reach constructors, and ``spawn`` finds wrong arguments for actors that are created later."""

from typing import Any

import pytest

from actors import Jobs, Keyed, Pool, PoolSize, StartFailed, System, child
from tests.actors.cast import Counter, Total, Witness


@pytest.mark.parametrize(
    ("spec", "text"),
    [
        (child(Keyed(Counter)), "Counter cannot be made of a key and 0 arguments: too many"),
        (child(Keyed(Witness)), "missing a required argument: 'diary'"),
        (child(Keyed(child(Witness, [], colour="red"))), "unexpected keyword argument 'colour'"),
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


async def test_keyword_arguments_reach_the_constructor_of_each_instance() -> None:
    """SEMANTICS 5.9"""
    diary: list[str] = []
    async with System() as system:
        ref = await system.spawn(Witness, diary=diary, kwargs={"name": "inner"}, name="outer")
        assert system.kill("outer")
        await ref.ask(Total())
        await (await system.spawn(Keyed(child(Witness, diary=diary)))).of("key").ask(Total())
        await system.spawn(Pool, child(Witness, "worker", diary=diary), size=PoolSize(1, 1))
        assert diary == ["start inner", "stop inner killed", "start inner", "start key", "start worker"]
        with pytest.raises(StartFailed, match="unexpected keyword argument 'mailbx'"):
            await system.spawn(Counter, mailbx=None)
