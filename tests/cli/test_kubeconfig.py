"""Merging, restarting and deleting a cluster touch only its own entries in a kubeconfig."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from orchestrator.api.codec import yamltext
from orchestrator.cli.main import main
from orchestrator.daemon import kubeconfig_editing
from orchestrator.daemon.kubeconfig_entries import index_section
from orchestrator.daemon.kubeconfig_files import merge_cluster
from orchestrator.daemon.named_clusters import get_data_dir
from tests.cli.user_files import (
    read,
    start,
)

pytestmark = pytest.mark.usefixtures("user_file")


def merge(data_dir):
    assert main(["kubeconfig", "--merge", "--data-dir", str(data_dir)]) == 0


def reset(data_dir):
    assert main(["reset", "--yes", "--data-dir", str(data_dir)]) == 0


def read_servers(path):
    clusters, contexts = index_section(read(path), "clusters"), index_section(read(path), "contexts")
    return {name: clusters[context["cluster"]]["server"].rpartition(":")[2] for name, context in contexts.items()}


def edit_own_context(path, **changes):
    document = read(path)
    entry = next(entry for entry in document["contexts"] if entry["name"] == document["current-context"])
    document["current-context"] = entry["name"] = changes.pop("name", entry["name"])
    entry["context"].update(changes)
    path.write_text(yaml.safe_dump(document))


def test_a_merge_writes_through_a_symbolic_link(tmp_path, monkeypatch):
    link, target = tmp_path / "link", tmp_path / "target"
    target.write_text("users: [{name: other}]")
    link.symlink_to("target")
    monkeypatch.setenv("KUBECONFIG", str(link))
    merge(start(tmp_path / "a"))
    assert link.is_symlink()
    assert [user["name"] for user in read(target)["users"]] == ["other", "podium-admin"]
    assert target.stat().st_mode & 0o777 == 0o600


def test_each_cluster_gets_its_own_context_and_a_reset_removes_only_that(tmp_path, user_file):
    directories = (tmp_path / "a", tmp_path / "b", get_data_dir("dev"), get_data_dir("default"))
    for port, data_dir in enumerate(directories, 1):
        merge(start(data_dir, port))
        merge(data_dir)
    expected = {"podium": "1", "podium-b": "2", "podium-dev": "3", "podium-default": "4", "work": "//work.test"}
    assert read_servers(user_file) == expected
    for data_dir, context in zip(directories, list(expected), strict=False):
        reset(data_dir)
        del expected[context]
        assert read_servers(user_file) == expected
    assert read(user_file)["current-context"] == ""
    assert read(user_file)["users"] == [
        {"name": "work", "user": {"auth-provider": {"config": {"expiry": "2030-01-02T03:04:05Z"}}}}
    ]


@pytest.mark.parametrize("is_own_file", [False, True])
def test_a_restart_on_another_port_keeps_what_the_user_has_set(tmp_path, user_file, is_own_file):
    merge(start(tmp_path / "a"))
    path = tmp_path / "a/kubeconfig" if is_own_file else user_file
    edit_own_context(path, name="mine", namespace="shop")
    merge(start(tmp_path / "a", 7002))
    assert read_servers(path).items() - {("work", "//work.test")} == {("mine", "7002")}
    assert index_section(read(path), "contexts")["mine"]["namespace"] == "shop"
    assert read(path)["current-context"] == "mine"


def test_an_address_that_the_user_has_set_stays(tmp_path, user_file):
    merge(start(tmp_path / "a"))
    user_file.write_text(user_file.read_text().replace("127.0.0.1:7001", "tunnel.test:9"))
    merge(start(tmp_path / "a", 7002))
    assert read_servers(user_file)["podium"] == "9"


def test_the_edited_kubeconfig_of_an_earlier_release_keeps_its_other_users(tmp_path):
    own_file = start(tmp_path / "a") / "kubeconfig"
    (tmp_path / "a/admin.kubeconfig").unlink()
    document, alice = read(own_file), {"name": "alice", "user": {"client-certificate-data": "YWxpY2U="}}
    own_file.write_text(yaml.safe_dump(document | {"users": [alice, *document["users"]]}))
    start(tmp_path / "a", 7002)
    assert (read(own_file)["users"][0], read_servers(own_file)) == (alice, {"podium": "7002"})


def test_a_cluster_whose_directory_was_deleted_by_hand_takes_its_context_back(user_file):
    merge(start(get_data_dir("dev")))
    shutil.rmtree(get_data_dir("dev"))
    merge(start(get_data_dir("dev"), 7002))
    assert read_servers(user_file) == {"work": "//work.test", "podium-dev": "7002"}
    assert read(user_file)["users"][1:] == read(get_data_dir("dev") / "kubeconfig")["users"]


def test_a_copy_of_a_cluster_gets_its_own_context_but_a_moved_cluster_does_not(tmp_path, user_file):
    merge(start(tmp_path / "a"))
    merge(start(shutil.copytree(tmp_path / "a", tmp_path / "b"), 7002))
    merge(start((tmp_path / "a").rename(tmp_path / "c"), 7003))
    assert read_servers(user_file) == {"work": "//work.test", "podium": "7003", "podium-b": "7002"}


def test_nothing_is_merged_into_the_kubeconfig_of_another_cluster(tmp_path, user_file, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(start(tmp_path / "a") / "kubeconfig"))
    merge(start(get_data_dir("dev")))
    assert list(read_servers(tmp_path / "a/kubeconfig")) == ["podium"]
    assert "podium-dev" in read_servers(user_file)


def test_of_several_files_the_one_with_the_entries_is_updated(tmp_path, user_file, monkeypatch):
    merge(start(tmp_path / "a"))
    monkeypatch.setenv("KUBECONFIG", f"{tmp_path / 'first'}:{user_file}")
    merge(tmp_path / "a")
    assert read(tmp_path / "first") == {"current-context": "podium"}
    merge(start(tmp_path / "b", 7002))
    assert read_servers(tmp_path / "first") == {"podium-b": "7002"}


def test_simultaneous_merges_lose_no_entry_and_outlast_a_stale_lock(user_file, monkeypatch):
    monkeypatch.setattr(kubeconfig_editing, "LOCK_SECONDS", 0.0)
    user_file.with_name("config.lock").touch()
    directories = [start(get_data_dir(f"c{number}")) for number in range(4)]
    with ThreadPoolExecutor(len(directories)) as pool:
        list(pool.map(lambda data_dir: merge_cluster(data_dir, [user_file], select=False), directories))
    assert len(read_servers(user_file)) == 5
    assert [path.name for path in user_file.parent.iterdir()] == ["config"]


@pytest.mark.parametrize("text", ["clusters: [", "a sentence", json.dumps({"users": [1]})])
def test_a_damaged_kubeconfig_is_refused_and_left_alone(tmp_path, user_file, capsys, text):
    user_file.write_text(text)
    assert main(["kubeconfig", "--merge", "--data-dir", str(start(tmp_path / "a"))]) == 1
    assert f"{user_file} is not a kubeconfig" in capsys.readouterr().err
    reset(tmp_path / "a")
    assert user_file.read_text() == text


def test_names_that_kubectl_would_read_as_numbers_or_booleans_keep_their_quotes(tmp_path, user_file):
    user_file.write_text('contexts: [{name: "y", context: {namespace: "1234e56"}}]')
    merge(start(tmp_path / "a"))
    assert {"name": "y", "context": {"namespace": "1234e56"}} in yamltext.parse(user_file.read_text())["contexts"]


def test_a_syntax_error_names_the_line_without_quoting_credentials(tmp_path, user_file, capsys):
    user_file.write_text("users:\n- name: a\n  user:\n\ttoken: hunter2\n")
    assert main(["kubeconfig", "--merge", "--data-dir", str(start(tmp_path / "a"))]) == 1
    message = capsys.readouterr().err
    assert "line 4 is indented with a tab" in message
    assert "hunter2" not in message
