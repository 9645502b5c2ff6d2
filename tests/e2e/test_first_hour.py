"""What a newcomer is told by a real daemon, and that following the advice ends the problem."""

import json
import re
import shlex
import socket
import urllib.request

import pytest

from tests.diagnostics import beginners
from tests.e2e.daemon import CommandFailed, Daemon
from tests.support.grants import build_binding

pytestmark = pytest.mark.e2e
NEEDS_CONNECTION = ("exposed-on-another-port", "declared-port-is-wrong")
"""The list connects to nothing, so it can only name these Services as not checked."""


@pytest.fixture
def daemon(tmp_path, newest_kubectl):
    started = Daemon(tmp_path / "data", "process", newest_kubectl)
    yield started
    started.down("--grace-period", "0")


def apply_objects(daemon, *objects):
    daemon.apply("\n---\n".join(map(json.dumps, objects)))


def list_quoted_commands(text):
    return [shlex.split(command) for command in re.findall(r"`podium ([^`]*)`", text)]


def test_a_named_service_is_tried_and_its_address_answers(daemon):
    daemon.up()
    apply_objects(daemon, beginners.WEB, beginners.service(18082, 18082, type="NodePort"), build_binding("view"))
    daemon.podium("rollout", "status", "deployment/web")
    assert "service/web" in json.loads(daemon.podium("why", "--json"))["unchecked"][0]
    assert "you may not use pods/portforward" in daemon.podium("why", "service/web", "--as=bob")
    cause, _, advice = daemon.podium("why", "service/web", "--short").partition("Next: ")
    assert "refuses connections" in cause

    daemon.podium(*shlex.split(advice.partition("podium ")[2]))
    answer = daemon.podium("why", "service/web")
    assert "accepts connections on port 8080" in answer
    opener, url = urllib.request.build_opener(urllib.request.ProxyHandler({})), answer.partition("address: ")[2].strip()
    daemon.wait("an answer at the address", lambda: opener.open(url, timeout=5).close() is None)


@pytest.mark.nightly
def test_a_node_port_that_another_program_has_is_a_problem_until_the_program_ends(daemon):
    daemon.up()
    ports = [{"port": 18083, "targetPort": 8080, "nodePort": 31983}]
    with socket.create_server(("127.0.0.1", 31983)):
        apply_objects(daemon, beginners.WEB, beginners.service(type="NodePort", ports=ports))
        daemon.wait("the problem", lambda: "does not answer at 127.0.0.1:31983" in daemon.podium("why", "service/web"))
        assert "1 problem: service/web" in daemon.podium("status", "--data-dir", str(daemon.data_dir))
    daemon.wait("the end of the problem", lambda: "shows no problem" in daemon.podium("why", "service/web"))


@pytest.mark.nightly
def test_the_commands_of_up_and_doctor_end_their_problems(daemon, tmp_path):
    data_dir, config = ("--data-dir", str(daemon.data_dir)), tmp_path / "try.yaml"
    config.write_text("{}")
    daemon.runtime, daemon.nodes = "simulated", 0
    daemon.up("--config", str(config))
    daemon.down()
    config.unlink()
    with pytest.raises(CommandFailed) as refusal:
        daemon.podium("up", "--detach", *data_dir)
    with pytest.raises(CommandFailed, match="yaml, which no longer exists"):
        daemon.podium("doctor", *data_dir)
    daemon.podium(*list_quoted_commands(refusal.value.output)[0])

    def list_findings():
        return {finding["subject"]: finding for finding in json.loads(daemon.podium("doctor", *data_dir, "-o", "json"))}

    for command in list_quoted_commands(list_findings()["nodes"]["remedy"]):
        daemon.podium(*command)
    assert "nodes" not in list_findings()


@pytest.mark.nightly
def test_an_image_runs_after_the_setting_maps_it_to_a_program(daemon, tmp_path):
    daemon.up()
    apply_objects(daemon, beginners.deployment(image="nginx"))
    daemon.wait("the advice", lambda: "in the setting images" in daemon.podium("why"))
    daemon.down()
    (tmp_path / "images.yaml").write_text("images: {nginx: [/bin/sleep, '3600']}")
    daemon.up("--config", str(tmp_path / "images.yaml"))
    daemon.wait("the end of the problem", lambda: daemon.podium("why").startswith("no problem found"))


@pytest.mark.nightly
def test_the_list_names_the_mistakes_of_beginners_and_nothing_else(daemon):
    daemon.up()
    for set_up in (*beginners.BROKEN, *beginners.HEALTHY):
        daemon.kubectl("create", "namespace", set_up.name)
        daemon.kubectl("apply", "-n", set_up.name, "-f", "-", stdin="\n---\n".join(map(json.dumps, set_up.objects)))

    def list_differences():
        survey = json.loads(daemon.podium("why", "--json"))
        found = {entry["namespace"]: entry["sentence"] for entry in survey["problems"] + survey["inProgress"]}
        expected = {set_up.name: set_up.cause for set_up in beginners.BROKEN if set_up.name not in NEEDS_CONNECTION}
        wrong = [name for name, cause in expected.items() if not re.search(cause, found.get(name, ""))]
        return [*wrong, *(found.keys() - expected.keys())]

    daemon.wait("the expected list", lambda: not list_differences(), seconds=300, interval_seconds=5)
    for name in NEEDS_CONNECTION:
        assert "`podium why -n" in daemon.podium("why", "-n", name)
        assert "refuses connections" in daemon.podium("why", "-n", name, "service/web")
