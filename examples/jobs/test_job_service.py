"""Tests on real containers: ``BUSYBOX_IMAGE=busybox:1.37 pytest``. They need Docker or Podman."""

import os
from urllib.request import urlopen

import pytest
from fastapi.testclient import TestClient
from job_service import app

IMAGE = os.environ.get("BUSYBOX_IMAGE")
pytestmark = pytest.mark.skipif(not IMAGE, reason="set BUSYBOX_IMAGE to run real containers")


def test_a_job_streams_its_log_and_reports_its_failure():
    with TestClient(app) as client:
        job = {"image": IMAGE, "command": ["sh", "-c", "echo one; sleep 1; echo two; exit 3"]}
        name = client.post("/jobs", json=job).json()["name"]
        assert client.get(f"/jobs/{name}/log").text == "one\ntwo\n"
        assert client.get(f"/jobs/{name}/result").json() == {"phase": "Failed"}
        assert client.delete(f"/jobs/{name}").status_code == 204
        assert client.get("/jobs/unknown/log").status_code == 404


WEB = f"""
apiVersion: v1
kind: Pod
metadata: {{name: web}}
spec:
  containers:
    - name: web
      image: {IMAGE}
      command: [httpd, -f, -v, -h, /tmp]
      readinessProbe: {{tcpSocket: {{port: 80}}, periodSeconds: 1}}
"""


@pytest.mark.cluster(runtime="docker")
def test_the_server_sends_a_new_file(cluster):
    cluster.apply(WEB)
    cluster.wait("pod/web", "Ready")
    cluster.exec("pod/web", ["sh", "-c", "cat > /tmp/index.html"], input="hello").check_returncode()
    host, port = cluster.port_forward("pod/web", 80)
    with urlopen(f"http://{host}:{port}/") as response:
        assert response.read() == b"hello"
    assert any("response:200" in line for line in cluster.logs("pod/web", follow=True))
