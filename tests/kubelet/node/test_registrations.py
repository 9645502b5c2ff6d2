"""A limited number of kubelets register at the same time."""

from typing import Any

from actors import Actor, Ref, System
from orchestrator.kubelet.messages import Register
from orchestrator.kubelet.node.registrations import MAX_REGISTRATIONS, RegistrationLimiter


class FakeKubelet(Actor):
    def __init__(self, registered: list[str]) -> None:
        self._told = registered

    async def receive(self, message: object) -> None:
        assert isinstance(message, Register)
        self._told.append(self.context.ref.path)


async def request_slots(system: System, registrations: RegistrationLimiter, registered: list[str]) -> list[Ref[Any]]:
    """Requests from two more kubelets than may register at once."""
    fleet = [
        await system.spawn(FakeKubelet, registered, name=f"node-{number}") for number in range(MAX_REGISTRATIONS + 2)
    ]
    for kubelet in fleet:
        registrations.request_slot(kubelet)
    return fleet


async def test_a_limited_number_registers_at_once_and_the_next_follows_when_one_is_done() -> None:
    async with System("fleet") as system:
        registered: list[str] = []
        registrations = RegistrationLimiter()
        fleet = await request_slots(system, registrations, registered)
        await system.idle()
        assert registered == [kubelet.path for kubelet in fleet[:MAX_REGISTRATIONS]]

        registrations.release_slot(fleet[0])
        registrations.release_slot(fleet[0])
        await system.idle()
        assert registered == [kubelet.path for kubelet in fleet[: MAX_REGISTRATIONS + 1]]


async def test_a_kubelet_that_ends_before_its_turn_does_not_register() -> None:
    async with System("fleet") as system:
        registered: list[str] = []
        registrations = RegistrationLimiter()
        fleet = await request_slots(system, registrations, registered)
        registrations.release_slot(fleet[-2])
        registrations.release_slot(fleet[0])
        await system.idle()
        assert registered[-1] == fleet[-1].path
        assert fleet[-2].path not in registered
