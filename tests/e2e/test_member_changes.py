"""Members that join, leave and get lost. All run on the loopback of this machine, with simulated nodes."""

import json
import shutil
import subprocess
import sys

import pytest

from orchestrator.daemon import datadir
from tests.e2e.daemon import CommandFailed
from tests.e2e.joining import wait_for_output
from tests.e2e.members import SECONDS, members
from tests.support.polling import block_until

__all__ = ["members"]  # a fixture

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]


def test_a_join_can_be_repeated_and_a_removed_member_stays_out_until_it_joins_again(members):
    with pytest.raises(CommandFailed, match="this token does not admit members"):
        members.join("second", [*members.create_join_command("first"), "--control-plane"])
    command = members.create_join_command("first", "--control-plane")
    assert "Member 2 votes" in members.join("second", command)
    assert "is up already" in members.join("second", command)
    with pytest.raises(CommandFailed, match="member 2 runs with the same address or node name"):
        members.join("third", command, node_name="second")

    members.join("third", command)
    members.kill("third")
    shutil.rmtree(members.folder / "third")  # The state after a join that was interrupted before it stored anything.
    assert "member 4, in place of member 3" in members.join("third", command)
    assert members.list_members("third") == ["1", "2", "4"]

    members.manage("second", "down")
    members.manage("third", "store", "member", "remove", "2")
    for _ in range(2):  # The other members tell the first start, and the data directory tells the second start.
        with pytest.raises(CommandFailed, match="member 2 was removed"):
            members.manage("second", "up", "--detach")
    assert "Member 5 votes" in members.join("second", command)
    assert "early" in members.ask("second", "get", "configmaps")


def test_a_survivor_waits_for_a_majority_until_it_is_recovered(members):
    members.join("second", members.create_join_command("first", "--control-plane"))
    members.kill("first")
    wait_for_output(lambda: members.manage("second", "status"), "no majority", SECONDS)
    members.kill("second")
    settings = {"dataDir": str(members.folder / "second"), "runtime": "simulated", "listen": "127.0.0.1:0"}
    with subprocess.Popen([sys.executable, "-m", "orchestrator.daemon", "--settings", json.dumps(settings)]) as daemon:
        try:
            block_until(lambda: datadir.read_process_id(members.folder / "second"), timeout_seconds=SECONDS)
            with pytest.raises(CommandFailed, match="waits for a majority"):
                members.manage("second", "status")
            assert "down before it became ready" in members.manage("second", "down")
            daemon.wait(SECONDS)
        finally:
            daemon.kill()

    assert "removed: 1" in members.manage("second", "store", "member", "recover", "--yes")
    members.manage("second", "up", "--detach")
    assert "early" in members.ask("second", "get", "configmaps")
    with pytest.raises(CommandFailed, match="member 1 was removed"):
        members.manage("first", "up", "--detach")

    archive = str(members.folder / "backup.tar.gz")
    members.manage("second", "backup", "create", archive)
    members.manage("second", "down")
    members.manage("restored", "backup", "restore", archive)
    members.manage("restored", "up", "--detach")
    assert (members.folder / "restored" / "node-names").read_text() == "second\n"
    assert "Member 3 votes" in members.join("third", members.create_join_command("restored", "--control-plane"))
