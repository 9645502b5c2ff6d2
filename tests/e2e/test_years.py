"""Three members and a joined node live through twelve years of wall-clock time, an unset clock and key rotations.

``shifted_clock.c`` shifts the clock of all processes, including that of OpenSSL. Monotonic time is real.
"""

import json
import shutil
import struct
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
import yaml

from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import CommandFailed
from tests.e2e.machines import COMMAND, Machine, create_machines
from tests.pki.authorities import create_authority
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e, pytest.mark.timeout(1800)]
YEAR = 365 * 86400
YEARS = (0.8, 1.6, 5.0, 8.5, 12.0)
"""The first steps end before the certificates do. The last step passes the end of the authority."""
SECRETS = "$PODIUM_ROOT/var/run/secrets/kubernetes.io/serviceaccount"
POD_USER = "system:serviceaccount:default:default"


class ShiftedCluster:
    def __init__(self, folder: Path, server: Machine, node: Machine, library: Path) -> None:
        self.folder, self.server, self.node = folder, server, node
        self.server_dir, self.node_dir = folder / "server", folder / "node"
        self.environment = {
            "LD_PRELOAD": str(library),
            "CLOCK_SHIFT_FILE": str(folder / "clock"),
            "HOME": str(folder),
            "KUBECONFIG": str(folder / "merged"),
        }
        (folder / "clock").touch()
        (folder / "settings.yaml").write_text("images: {idle: [sleep, infinity]}")
        self.options = ("-d", "--runtime", "process", "--config", str(folder / "settings.yaml"))
        self.shift_clock(0)

    def shift_clock(self, seconds: float) -> None:
        with (self.folder / "clock").open("r+b") as file:
            file.write(struct.pack("q", round(seconds)))

    def podium(self, *arguments: str, machine: Machine | None = None) -> str:
        return (machine or self.server).run(*COMMAND, *arguments, environment=self.environment)

    def manage(self, *arguments: str) -> str:
        return self.podium(*arguments, "--data-dir", str(self.server_dir))

    def start_members(self) -> None:
        self.manage("up", *self.options, "--members", "3", "--nodes", "0", "--listen", f"{self.server.address}:6443")

    def start_node(self, *join_arguments: str) -> None:
        self.podium("join", *join_arguments, *self.options, "--data-dir", str(self.node_dir), machine=self.node)

    def stop_node(self) -> None:
        self.podium("down", "--grace-period", "1", "--data-dir", str(self.node_dir), machine=self.node)

    def stop_members(self) -> None:
        self.manage("down", "--grace-period", "1")

    def wait_until_everything_works(self, moment: str) -> None:
        block_until(
            self.check_everything,
            timeout_seconds=120,
            interval_seconds=2,
            description=moment,
            retry_on=(CommandFailed,),
        )

    def check_everything(self) -> bool:
        """The merged kubeconfig reaches a pod on the node, and the pod's token and authority work at every member."""
        script = f"cat {SECRETS}/token; echo; cat {SECRETS}/ca.crt"
        token, authority = self.podium("exec", "far", "--", "sh", "-c", script).split("\n", 1)
        (self.folder / "pod-ca.crt").write_text(authority)
        for port in (6443, 6444, 6445):
            review = self.server.run(
                *("curl", "-fsS", "--cacert", str(self.folder / "pod-ca.crt"), "--oauth2-bearer", token),
                *("--json", json.dumps({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"})),
                f"https://{self.server.address}:{port}/apis/authentication.k8s.io/v1/selfsubjectreviews",
                environment=self.environment,
            )
            assert json.loads(review)["status"]["userInfo"]["username"] == POD_USER
        self.manage("certificate", "check")
        return "ready · 1 pods" in self.podium("status", "--data-dir", str(self.node_dir), machine=self.node)


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[ShiftedCluster]:
    if shutil.which("cc") is None:
        skip_unavailable("there is no C compiler")
    library = tmp_path / "shifted_clock.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("shifted_clock.c")], check=True)
    with create_machines(2) as (server, node):
        cluster = ShiftedCluster(tmp_path, server, node, library)
        try:
            create_authority(tmp_path, "own", key="rsa", days=3650)
            own = ("--certificate", str(tmp_path / "own.crt"), "--key", str(tmp_path / "own.key"))
            cluster.manage("certificate", "rotate", "authority", *own)
            cluster.start_members()
            cluster.manage("kubeconfig", "--merge")
            cluster.start_node(*cluster.podium("token", "create").split()[2:], "--node-name", "other")
            cluster.podium("run", "far", "--image", "idle")
            cluster.wait_until_everything_works("at the start")
            yield cluster
        finally:
            for stop in (cluster.stop_node, cluster.stop_members):
                with suppress(CommandFailed):
                    stop()


def test_twelve_years_without_a_restart(cluster: ShiftedCluster) -> None:
    for years in YEARS:
        cluster.shift_clock(years * YEAR)
        cluster.wait_until_everything_works(f"after {years} years")
    cluster.shift_clock(86400 - time.time())
    cluster.wait_until_everything_works("in 1970")
    cluster.shift_clock(YEARS[-1] * YEAR)
    cluster.wait_until_everything_works("with the right time again")
    assert cluster.podium("get", "pod", "far", "-o", "jsonpath={..restartCount}").strip() == "0"
    cluster.podium("down", "--data-dir", str(cluster.server_dir / "member-2"))
    cluster.start_members()  # The members that kept running must accept new connections with renewed certificates.
    cluster.wait_until_everything_works("after the restart of one member")


def test_twelve_years_in_which_everything_is_off(cluster: ShiftedCluster) -> None:
    for years in YEARS:
        cluster.stop_node()
        cluster.stop_members()
        cluster.shift_clock(years * YEAR)
        cluster.start_members()
        cluster.start_node()
        cluster.wait_until_everything_works(f"after {years} years")


def test_rotations_at_one_member_reach_the_other_members_and_the_node(cluster: ShiftedCluster) -> None:
    def rotate(*arguments: str) -> str:
        return cluster.podium("certificate", "rotate", *arguments, "--data-dir", str(cluster.server_dir / "member-2"))

    old_kubeconfig = cluster.folder / "old"
    old_kubeconfig.write_text(yaml.safe_dump(yaml.safe_load((cluster.folder / "merged").read_text())))
    cluster.stop_node()
    rotate("authority")
    rotate("service-account")
    cluster.podium("get", "nodes", "--kubeconfig", str(old_kubeconfig))
    with pytest.raises(CommandFailed, match="has not reached node other"):
        rotate("authority", "--finish")
    cluster.start_node()
    rotate("authority", "--finish")
    with pytest.raises(CommandFailed, match="pods may use old tokens"):
        rotate("service-account", "--finish")
    cluster.shift_clock(3700)
    rotate("service-account", "--finish")
    cluster.wait_until_everything_works("after the rotations")
    with pytest.raises(CommandFailed):
        cluster.podium("get", "nodes", "--kubeconfig", str(old_kubeconfig))
    keys = {(cluster.server_dir / f"member-{number}/pki/ca.key").read_bytes() for number in (1, 2, 3)}
    assert len(keys) == 1
    assert (cluster.folder / "own.key").read_bytes() not in keys
