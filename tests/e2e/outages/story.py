"""The workloads of a cell, and what must work after every failure."""

import os
import signal

from tests.csi.driver import NAME as CSI_DRIVER
from tests.csi.manifests import csi_driver, daemon_set, driver_pod
from tests.e2e.images import IMAGE
from tests.e2e.outages.sandbox import find_process
from tests.e2e.outages.site import Site
from tests.kubelet.devices.plugin import RESOURCE

SLEEP_SECONDS = {"crashes-during": "100001", "crashes-after": "100002"}
"""The argument of each pod's ``sleep``, by which its process is found."""
SERVE = "echo served > /www/index.html; echo serving; exec httpd -f -p 8080 -h /www"


def start_workloads(site: Site) -> None:
    """Run the CSI driver, the device plugin, a web server with a volume, and two pods that will crash."""
    folder = site.folder / "driver"
    folder.mkdir()
    template = driver_pod(folder)
    template["spec"]["nodeSelector"] = {"kubernetes.io/hostname": site.node}
    [driver] = template["spec"]["containers"]
    wait_for_release = f'while [ -e {folder}/hold ]; do /bin/sleep 1; done; exec "$@"'
    driver["command"] = ["/bin/sh", "-c", wait_for_release, "sh", *driver["command"]]
    site.start_device_plugin()
    site.apply(csi_driver(attachRequired=False), daemon_set(template))
    sleepers = [_build_pod(site, name, f"exec sleep {seconds}") for name, seconds in SLEEP_SECONDS.items()]
    site.apply(*sleepers, _add_volume(_build_pod(site, "web", SERVE)))
    for name in (*SLEEP_SECONDS, "web"):
        _wait_until_running(site, name)
    site.wait("the node has devices", lambda: site.get("node", site.node)["status"]["allocatable"][RESOURCE] == "2")


def crash_container(name: str) -> None:
    os.kill(find_process("sleep", SLEEP_SECONDS[name]), signal.SIGKILL)


def create_waiting_pod(site: Site) -> None:
    """Create a pod with a volume while the dependency fails."""
    site.apply(_add_volume(_build_pod(site, "waiting", "exec sleep 100000")))


def check_story(site: Site, *, has_waiting_pod: bool) -> None:
    _wait_until_running(site, "crashes-during", restarts=1)
    if has_waiting_pod:
        _wait_until_running(site, "waiting")
    _check_crashed_container_restarts(site)
    _check_job_completes(site)
    _check_service_and_policy(site)
    site.wait("logs work", lambda: "serving" in site.kubectl("logs", "web"))
    site.wait("exec works", lambda: site.kubectl("exec", "web", "--", "cat", "/www/index.html") == "served\n")
    _check_new_pod_gets_volume_and_device(site)
    site.kubectl("delete", "pod", *SLEEP_SECONDS)  # `podium status` counts a recent crash as a problem.
    site.wait_until_healthy()


def _check_crashed_container_restarts(site: Site) -> None:
    site.wait("exec works before the crash", lambda: site.kubectl("exec", "crashes-after", "--", "echo", "runs"))
    restarts = _wait_until_running(site, "crashes-after")
    crash_container("crashes-after")
    _wait_until_running(site, "crashes-after", restarts=restarts + 1)


def _check_job_completes(site: Site) -> None:
    spec = _build_pod(site, "once", "sleep 3")["spec"] | {"restartPolicy": "Never"}
    site.apply(_build_object("batch/v1", "Job", "once", {"backoffLimit": 0, "template": {"spec": spec}}))
    site.wait("the Job completes", lambda: site.get("job", "once")["status"]["succeeded"] == 1)


def _check_service_and_policy(site: Site) -> None:
    def is_answered(client: str) -> bool:
        script = "busybox timeout 3 wget -qO- http://web || echo silent"
        return site.kubectl("exec", client, "--", "sh", "-c", script) == "served\n"

    allowed, denied = SLEEP_SECONDS
    ports = [{"port": 80, "targetPort": 8080}]
    site.apply(_build_object("v1", "Service", "web", {"selector": {"app": "web"}, "ports": ports}))
    site.wait("the new Service answers", lambda: is_answered(allowed) and is_answered(denied))
    ingress = [{"from": [{"podSelector": {"matchLabels": {"app": allowed}}}]}]
    policy = {"podSelector": {"matchLabels": {"app": "web"}}, "ingress": ingress}
    site.apply(_build_object("networking.k8s.io/v1", "NetworkPolicy", "web", policy))
    site.wait("the new NetworkPolicy holds", lambda: not is_answered(denied) and is_answered(allowed))


def _check_new_pod_gets_volume_and_device(site: Site) -> None:
    pod = _add_volume(_build_pod(site, "new", "cat /volume/about.json; echo gadgets=$GADGETS; exec sleep 100000"))
    pod["spec"]["containers"][0]["resources"] = {"limits": {RESOURCE: "1"}}
    site.apply(pod)
    _wait_until_running(site, "new")
    output = site.wait("the new pod has logged", lambda: "gadgets=" in (log := site.kubectl("logs", "new")) and log)
    assert '"csi.storage.k8s.io/pod.name": "new"' in output, output
    assert output.endswith(("gadgets=a\n", "gadgets=b\n")), output


def _wait_until_running(site: Site, name: str, restarts: int = 0) -> int:
    """Wait until the pod's container is ready after at least ``restarts``. Returns the number of its restarts."""

    def get_ready_container():
        status = site.get("pod", name)["status"]
        [container] = status.get("containerStatuses", [{}])
        assert container.get("ready"), status
        assert container["restartCount"] >= restarts, status
        return container

    return site.wait(f"{name} runs{' again' * bool(restarts)}", get_ready_container)["restartCount"]


def _build_object(api_version: str, kind: str, name: str, spec):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "labels": {"app": name}}, "spec": spec}


def _build_pod(site: Site, name: str, script: str):
    container = {"name": "main", "image": IMAGE, "command": ["sh", "-c", script]}
    spec = {"containers": [container], "nodeSelector": {"kubernetes.io/hostname": site.node}}
    return _build_object("v1", "Pod", name, spec | {"terminationGracePeriodSeconds": 0})


def _add_volume(pod):
    pod["spec"]["volumes"] = [{"name": "volume", "csi": {"driver": CSI_DRIVER}}]
    pod["spec"]["containers"][0]["volumeMounts"] = [{"name": "volume", "mountPath": "/volume"}]
    return pod
