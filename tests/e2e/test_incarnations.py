"""Machines of a cluster whose state goes back. All run on the loopback of this machine, with simulated nodes."""

import json
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from orchestrator.daemon import datadir
from tests.e2e.daemon import CommandFailed
from tests.e2e.joining import wait_for_output
from tests.e2e.members import SECONDS, members
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
__all__ = ["members"]  # a fixture
REJOIN = "`podium token create --control-plane` at .* keeps (its|the) volumes"


def read_status(members, name):
    return json.loads(members.manage(name, "status", "-o", "json"))


def join_again(members, name, command):
    """Run the printed command without the options of the first join, and check that a volume survives."""
    volume = members.folder / name / "claims" / "data" / "file"
    volume.parent.mkdir(parents=True, exist_ok=True)
    volume.write_text("kept")
    output = members.manage(name, *command, "--detach")
    assert volume.read_text() == "kept"
    return output


def grow(members, *names):
    command = members.create_join_command("first", "--control-plane")
    for name in names:
        members.join(name, command)
    block_until(
        lambda: all(len(read_record(members, name)["peers"]) == len(names) for name in ("first", *names)),
        timeout_seconds=SECONDS,
    )


def read_record(members, name):
    return json.loads((members.folder / name / "incarnation.json").read_text())


def manage_all(members, names, *arguments):
    with ThreadPoolExecutor(len(names)) as pool:
        return list(pool.map(lambda name: members.manage(name, *arguments), names))


def copy_state(members, name, *, back=False):
    for entry in ("store", "pki"):
        live, copy = members.folder / name / entry, members.folder / f"copy-of-{name}" / entry
        source, target = (copy, live) if back else (live, copy)
        shutil.rmtree(target, ignore_errors=True)
        shutil.copytree(source, target, ignore=shutil.ignore_patterns("*.sock"))


def test_old_members_stop_after_a_restore_and_join_again_with_one_command(members):
    grow(members, "second", "third")
    archive, before = str(members.folder / "backup.tar.gz"), read_status(members, "first")["cluster"]
    members.manage("first", "backup", "create", archive)
    members.manage("first", "down")
    members.manage("first", "backup", "restore", "--force", archive)
    members.manage("first", "up", "--detach")
    after = read_status(members, "first")["cluster"]
    assert (after["id"], after["incarnation"], after["cause"]) == (before["id"], 2, "restore")

    members.wait_until_stopped("second")
    members.wait_until_stopped("third")
    for command in (["status"], ["up", "--detach"]):
        with pytest.raises(CommandFailed, match=f"has a new incarnation.*{REJOIN}"):
            members.manage("second", *command)

    assert "2 voters" in join_again(members, "second", members.create_join_command("first", "--control-plane"))
    assert "Node third has joined" in join_again(members, "third", members.create_join_command("first"))
    assert read_status(members, "second")["cluster"] == after
    wait_for_output(lambda: members.manage("third", "status"), " · ready", SECONDS)
    assert not (members.folder / "third" / "pki").exists()


def test_the_first_machine_keeps_its_node_after_a_recovery_elsewhere(members):
    grow(members, "second")
    revision = read_status(members, "second")["revision"]
    members.kill("first")
    members.kill("second")
    members.manage("second", "store", "member", "recover", "--yes")
    members.manage("second", "up", "--detach")
    store = read_status(members, "second")["store"]
    assert store["compacted"] > revision + 1_000_000
    assert "Member 3 votes" in join_again(members, "first", members.create_join_command("second", "--control-plane"))
    assert json.loads((members.folder / "first" / "member.json").read_text())["nodeName"] == "node-1"


def test_members_roll_back_together_but_not_alone(members):
    names = ("first", "second", "third")
    grow(members, *names[1:])
    manage_all(members, names, "down")
    for name in names:
        copy_state(members, name)
    manage_all(members, names, "up", "--detach")
    members.ask("first", "create", "configmap", "late")
    revision = read_status(members, "first")["revision"]
    manage_all(members, names, "down")
    for name in names:
        copy_state(members, name, back=True)
    manage_all(members, names[:2], "up", "--detach")
    members.manage("third", "up", "--detach")
    for name in names:
        status = read_status(members, name)
        assert (status["cluster"]["incarnation"], status["cluster"]["cause"]) == (2, "rollback")
        assert status["store"]["compacted"] > revision
        assert "late" not in members.ask(name, "get", "configmaps")

    members.manage("third", "down")
    copy_state(members, "third", back=True)
    with pytest.raises(CommandFailed, match=f"older copy, but other members were not rolled back; {REJOIN}"):
        members.manage("third", "up", "--detach")
    command = members.create_join_command("first", "--control-plane")
    assert "member 4, in place of member 3" in join_again(members, "third", command)


def test_a_running_node_follows_a_rollback_joins_again_for_other_keys_and_becomes_a_member(members):
    members.join("second", [*members.create_join_command("first"), "--labels", "zone=a"])
    members.manage("first", "down")
    copy_state(members, "first")
    members.manage("first", "up", "--detach")
    members.manage("first", "certificate", "rotate", "authority")
    members.manage("first", "certificate", "rotate", "authority", "--finish", "--force")
    members.manage("first", "certificate", "rotate", "authority")
    members.manage("first", "certificate", "rotate", "authority", "--finish", "--force")
    log = members.folder / "second" / "daemon.log"
    block_until(lambda: "has missed a rotation" in log.read_text(), timeout_seconds=SECONDS)
    with pytest.raises(CommandFailed, match="does not know this token"):
        members.manage("second", *members.create_join_command("first"), "--token", "aaaaaa.aaaaaaaaaaaaaaaa")
    assert "Node second has joined" in join_again(members, "second", members.create_join_command("first"))

    members.manage("first", "down")
    copy_state(members, "first", back=True)
    members.manage("first", "up", "--detach")
    members.manage("second", "down")
    with pytest.raises(CommandFailed, match=r"other keys .* since a rollback .*`podium token create` at"):
        members.manage("second", "join", "--detach")
    join_again(members, "second", members.create_join_command("first"))
    assert read_status(members, "second")["cluster"]["incarnation"] == 2

    uid = json.loads(members.ask("first", "get", "node", "second", "-o", "json"))["metadata"]["uid"]
    assert "Member 2 votes" in join_again(members, "second", members.create_join_command("first", "--control-plane"))
    metadata = json.loads(members.ask("second", "get", "node", "second", "-o", "json"))["metadata"]
    assert (metadata["uid"], metadata["labels"]["zone"]) == (uid, "a")
    assert "podium.dev/kubelet-authority" not in metadata.get("annotations", {})


def test_a_member_of_another_cluster_is_refused_although_it_has_the_same_authority(members):
    grow(members, "second")
    shutil.copytree(members.folder / "first" / "pki", members.folder / "other" / "pki")
    members.manage("other", "up", "--detach", "--runtime", "simulated", "--listen", "127.0.0.1:0")
    with pytest.raises(CommandFailed, match="holds a member of another cluster"):
        members.manage("second", *members.create_join_command("other", "--control-plane"), "--detach")
    assert members.list_members("second") == ["1", "2"]


def test_members_that_run_beside_a_restore_at_a_new_address_are_reported_and_can_be_stopped(members):
    grow(members, "second")
    archive = str(members.folder / "backup.tar.gz")
    members.manage("first", "backup", "create", archive)
    url = datadir.read_record(members.folder / "second").url
    assert re.search(f"{url}.* still run, so two clusters", members.manage("new", "backup", "restore", archive))
    members.manage("new", "up", "--detach", "--keep-options", "--listen", "127.0.0.1:0")
    wait_for_output(lambda: members.manage("new", "status"), "members of an earlier incarnation still run", SECONDS)
    members.ask("second", "create", "configmap", "original")
    members.manage("new", "down")

    output = members.manage("new", "backup", "restore", "--force", "--stop-members", archive)
    assert re.search(f"{url}.* have stopped for good", output)
    assert "still run" not in output
    for name in ("first", "second"):
        members.wait_until_stopped(name)
    with pytest.raises(CommandFailed, match=f"has a new incarnation.*{REJOIN}"):
        members.manage("second", "up", "--detach")


def test_a_founder_keeps_the_names_of_its_nodes_under_a_new_number(members):
    founder = "group/member-3"
    options = ("--members", "3", "--nodes", "6", "--runtime", "simulated", "--listen", "127.0.0.1:0")
    try:
        members.manage("group", "up", "--detach", *options)
        members.manage("group/member-1", "store", "member", "remove", "3")
        members.wait_until_stopped(founder)
        command = members.create_join_command("group/member-1", "--control-plane")
        assert "Member 4 votes" in join_again(members, founder, [*command, "--runtime", "simulated"])
        for node in ("node-3-1", "node-3-2"):
            spec = {"nodeName": node, "containers": [{"name": "c", "image": "web"}]}
            file = members.folder / "group/pod.json"
            file.write_text(json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": node}, "spec": spec}))
            members.ask("group", "apply", "-f", str(file))
            wait_for_output(lambda node=node: members.ask("group", "get", "pod", node), "Running", SECONDS)
            for member in ("group/member-1", founder):
                members.ask(member, "logs", node)
    finally:
        for number in (1, 2, 3):
            members.kill(f"group/member-{number}")


def test_a_node_with_a_damaged_membership_joins_again_under_its_name(members):
    members.join("second", members.create_join_command("first"))
    (members.folder / "second/joined/node.json").write_text("{")
    with pytest.raises(CommandFailed, match=r"node\.json is damaged.*`podium token create`"):
        members.manage("second", "status")
    command = [*members.create_join_command("first"), "--runtime", "simulated"]
    assert "Node second has joined" in join_again(members, "second", command)
