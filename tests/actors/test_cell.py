"""The life-cycle states of an actor."""

from itertools import product

import pytest

from actors import Actor, System
from actors._core.cell import Cell, State
from actors.exit import NORMAL, Exit
from actors.supervision import child

LEGAL = {
    (State.ENDED, State.STARTING),
    (State.STARTING, State.RUNNING),
    (State.STARTING, State.ENDED),
    (State.RUNNING, State.ENDED),
    (State.STARTING, State.STOPPING),
    (State.RUNNING, State.STOPPING),
    (State.ENDED, State.STOPPING),
    (State.STARTING, State.DEAD),
    (State.ENDED, State.DEAD),
    (State.STOPPING, State.DEAD),
}


@pytest.mark.parametrize(("old", "new"), [*product(State, State)], ids=lambda state: state.value)
async def test_only_legal_transitions_are_possible(old: State, new: State) -> None:
    async with System() as system:
        cell = Cell(system, None, "one", "one", child(Actor))
        cell.state = old
        become = {
            State.STARTING: cell.become_starting,
            State.RUNNING: cell.become_running,
            State.ENDED: cell.become_ended,
            State.STOPPING: cell.become_stopping,
            State.DEAD: lambda: cell.become_dead(Exit(NORMAL)),
        }[new]
        if (old, new) in LEGAL:
            become()
            assert cell.state is new
        else:
            with pytest.raises(RuntimeError, match=f"one is {old.value} and cannot become {new.value}"):
                become()
