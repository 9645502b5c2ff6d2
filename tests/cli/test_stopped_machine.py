"""What commands find in the data directory of a machine whose daemon has stopped."""

from orchestrator.cli.main import main
from orchestrator.cli.members.rejoining import read_former_nodes
from orchestrator.cluster.members.state_file import MemberState, write_member_state
from orchestrator.daemon.datadir import inspect_data_dir


def test_down_names_the_pods_that_an_earlier_stop_has_kept(tmp_path, capsys):
    (tmp_path / "nodes/node-1/pods").mkdir(parents=True)
    assert main(["down", "--data-dir", str(tmp_path)]) == 0
    assert "may still run" not in capsys.readouterr().out
    (tmp_path / "nodes/node-1/pods/uid").mkdir()
    assert main(["down", "--data-dir", str(tmp_path)]) == 0
    assert "may still run: `podium up" in capsys.readouterr().out


def test_a_member_that_joins_again_keeps_the_settings_of_its_machine(tmp_path):
    backup = {"schedule": "0 3 * * *", "destination": "/backups"}
    settings = {"backup": backup, "clusterDomain": "cluster.local"}
    write_member_state(tmp_path, MemberState(member=2, members={2: "tcp://b:2380"}, node_name="b", settings=settings))
    assert read_former_nodes(inspect_data_dir(tmp_path), None).settings == {"backup": backup}
