import pytest

from orchestrator.store.raft.messages import Heartbeat
from tests.store.replication.scripted import ScriptedMember


@pytest.fixture
async def follower():
    """Follows member 2 in term 1, with an empty log."""
    member = ScriptedMember()
    await member.open()
    await member.deliver(Heartbeat(2, 1, 1, 0))
    return member


@pytest.fixture
async def leader():
    """Leads term 1, and has committed entry 1."""
    member = ScriptedMember()
    await member.open()
    await member.lead()
    return member
