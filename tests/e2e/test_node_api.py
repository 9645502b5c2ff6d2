"""The port of a node, and images that are loaded into it, with real containers."""

import json
import os
import ssl
import subprocess
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

import pytest

from orchestrator.kubelet.runtime.pod_cgroup import cgroup_path
from tests.e2e import workloads
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.images import IMAGE, allows_pod_cgroups
from tests.e2e.pod_fields import cgroup_limit_script
from tests.e2e.space import NamespaceClient

pytestmark = [pytest.mark.e2e, pytest.mark.nightly_except("docker")]
LOADED = "podium.test/loaded:1"


def test_a_scraper_reads_the_metrics_of_a_pod_with_its_token(space: NamespaceClient) -> None:
    daemon = space.daemon
    image = "podium/sh" if daemon.runtime == "process" else IMAGE
    container = {"name": "main", "image": image, "imagePullPolicy": "IfNotPresent", "command": ["sleep", "1000"]}
    spec = {"terminationGracePeriodSeconds": 0, "containers": [container]}
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "busy"}, "spec": spec})
    space.ready("busy")
    space("create", "serviceaccount", "scraper")
    role = f"scraper-{space.namespace}"
    daemon.kubectl("create", "clusterrole", role, "--verb=get", "--resource=nodes/metrics")
    daemon.kubectl(
        "create", "clusterrolebinding", role, f"--clusterrole={role}", f"--serviceaccount={space.namespace}:scraper"
    )
    token = space("create", "token", "scraper").strip()
    [node] = daemon.json("get", "nodes")["items"]
    address = node["status"]["addresses"][0]["address"]
    url = f"https://{address}:{node['status']['daemonEndpoints']['kubeletEndpoint']['Port']}/metrics/resource"
    context = ssl.create_default_context(cafile=str(daemon.data_dir / "pki" / "ca.crt"))
    with pytest.raises(urllib.error.HTTPError, match="401"):
        urllib.request.urlopen(url, context=context)
    request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"})
    with urllib.request.urlopen(request, context=context) as response:
        lines = response.read().decode().splitlines()
    labels = f'{{container="main",namespace="{space.namespace}",pod="busy"}}'
    for name in ("container_cpu_usage_seconds_total", "container_memory_working_set_bytes"):
        [line] = [line for line in lines if line.startswith(name + labels)]
        assert float(line.split()[1]) > 0


def test_a_running_container_gets_more_memory(space: NamespaceClient) -> None:
    """The process runtime limits the data of each process, Docker the container."""
    image = "podium/sh" if space.runtime == "process" else IMAGE
    container = {"name": "main", "image": image, "imagePullPolicy": "IfNotPresent", "command": ["sleep", "1000"]}
    resources = {"requests": {"memory": "32Mi"}, "limits": {"memory": "64Mi"}}
    spec = {"terminationGracePeriodSeconds": 0, "containers": [{**container, "resources": resources}]}
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "sized"}, "spec": spec})
    space.ready("sized")
    larger = {"spec": {"containers": [{"name": "main", "resources": {"limits": {"memory": "128Mi"}}}]}}
    space("patch", "pod", "sized", "--subresource=resize", "-p", json.dumps(larger))

    def get_container_status() -> Any:
        [status] = space.json("get", "pod", "sized")["status"]["containerStatuses"]
        return status

    space.wait("the new size", lambda: get_container_status()["resources"]["limits"] == {"memory": "128Mi"})
    assert get_container_status()["restartCount"] == 0
    if space.runtime == "docker":
        name = get_container_status()["containerID"].removeprefix("docker://")
        inspect_result = subprocess.run(["docker", "inspect", name], check=True, capture_output=True)
        assert json.loads(inspect_result.stdout)[0]["HostConfig"]["Memory"] == 128 * 2**20


def test_a_running_pod_gets_more_memory_for_all_its_containers(space: NamespaceClient) -> None:
    if space.runtime == "process" or os.geteuid():
        pytest.skip("nothing limits the containers of a pod together")
    spec = {
        "terminationGracePeriodSeconds": 0,
        "containers": [workloads.shell(space.runtime, "sleep 1000")],
        "resources": {"limits": {"memory": "64Mi"}},
    }
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "whole"}, "spec": spec})
    space.ready("whole")
    space("patch", "pod", "whole", "--subresource=resize", "-p", '{"spec":{"resources":{"limits":{"memory":"128Mi"}}}}')
    space.wait(
        "the new size",
        lambda: space.json("get", "pod", "whole")["status"]["resources"]["limits"] == {"memory": "128Mi"},
    )
    assert int(space.exec("whole", cgroup_limit_script("memory/memory.limit_in_bytes", "memory.max"))) == 128 * 2**20
    if space.runtime == "docker" and not allows_pod_cgroups():
        return
    folder = cgroup_path(space.json("get", "pod", "whole")["metadata"]["uid"])
    files = [Path(f"/sys/fs/cgroup/memory{folder}/memory.limit_in_bytes"), Path(f"/sys/fs/cgroup{folder}/memory.max")]
    assert [int(file.read_text()) for file in files if file.exists()] == [128 * 2**20]


def test_an_image_is_loaded_from_an_archive_and_removed(daemon: Daemon, tmp_path: Path) -> None:
    if daemon.runtime == "process":
        with pytest.raises(CommandFailed, match="process nodes run programs of this machine in place of images"):
            daemon.podium("image", "load", "web:1")
        return
    archive = tmp_path / "image.tar"
    subprocess.run(["docker", "tag", IMAGE, LOADED], check=True)
    subprocess.run(["docker", "save", "-o", str(archive), LOADED], check=True)
    subprocess.run(["docker", "rmi", LOADED], check=True)
    assert daemon.podium("image", "load", str(archive)) == f"{LOADED} loaded to node-1\n"
    assert LOADED in daemon.podium("image", "list")
    if daemon.runtime == "docker":
        assert daemon.podium("image", "load", LOADED) == f"{LOADED} is in the Docker engine of node-1 already\n"
    assert daemon.podium("image", "remove", LOADED) == f"{LOADED} removed from node-1\n"
