"""``undelete`` and the other readers of the history, where the history or the files of a volume are incomplete."""

import json
import re
import shlex

import pytest

from orchestrator.cli.verb.undelete_volumes import require_volume_files
from orchestrator.embedding.blocking import run_on_cluster
from orchestrator.store.archive import files
from orchestrator.store.protocol import Compact
from podium import Cluster
from tests.cli.comparison.outcomes import run_in_process
from tests.cli.comparison.sites import Site

pytestmark = pytest.mark.slow


class RecordedSite(Site):
    def start(self):
        self.cluster = self.enter_context(
            Cluster.start(nodes=1, serve=True, history=True, data_dir=self.folder / "data")
        )
        self.kubeconfig.write_text(self.cluster.kubeconfig())

    def run(self, line, code=0):
        actual, output, errors = run_in_process(self, shlex.split(line))
        assert actual == code, output + errors
        return output + errors

    def bind_claim(self, name, policy):
        """Creates a claim, and then the volume that it gets."""
        common = {"accessModes": ["ReadWriteOnce"], "storageClassName": name}
        claim = common | {"resources": {"requests": {"storage": "1Mi"}}}
        volume = {
            "capacity": {"storage": "1Mi"},
            "hostPath": {"path": "/data"},
            "persistentVolumeReclaimPolicy": policy,
        }
        for kind, spec in ("PersistentVolumeClaim", claim), ("PersistentVolume", common | volume):
            self.cluster.apply({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec})
        self.wait_until_bound(name)

    def wait_until_bound(self, name):
        self.run(f"wait pvc/{name} --for=jsonpath={{.status.phase}}=Bound")


async def compact(cluster, revision):
    await cluster._runtime.store.ask(Compact(revision))


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with RecordedSite(tmp_path_factory.mktemp("undelete")) as site:
        yield site


def test_a_claim_gets_its_retained_volume_back(site):
    site.bind_claim("kept", "Retain")
    site.run("delete pvc kept")
    site.run("wait pv/kept --for=jsonpath={.status.phase}=Released")
    site.run("undelete pvc/kept --dry-run")
    assert site.cluster.get("pv/kept")["spec"]["claimRef"]["uid"]
    site.run("undelete pvc/kept")
    site.wait_until_bound("kept")
    site.run("delete pvc/kept pv/kept")
    assert "first run `podium undelete pv/kept`" in site.run("undelete pvc/kept", 1)
    site.run("undelete pv/kept")
    site.run("undelete pvc/kept")
    site.wait_until_bound("kept")


def test_a_claim_whose_files_are_gone_comes_back_only_empty(site):
    site.bind_claim("gone", "Delete")
    annotations = {"pv.kubernetes.io/provisioned-by": "example.com/disks"}  # Its provisioner deletes the files.
    site.cluster.patch("pv/gone", {"metadata": {"annotations": annotations}})
    site.run("delete pvc gone")
    assert "the files of persistentvolumeclaim/gone are gone" in site.run("undelete pvc/gone", 1)
    site.run("delete pv gone --ignore-not-found")
    assert "the files of persistentvolume/gone are gone" in site.run("undelete pv/gone", 1)
    site.run(re.search(r"are gone.*For an empty claim, run `podium (.*)`", site.run("undelete pvc/gone", 1))[1])
    assert "volumeName" not in site.cluster.get("pvc/gone")["spec"]


def test_a_claim_that_never_got_its_volume_comes_back(site):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "volumeName": "later"}
    site.cluster.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "a"}, "spec": spec})
    site.run("delete pvc a")
    site.run("undelete pvc/a")


def test_a_volume_that_could_not_be_deleted_still_has_its_files():
    spec = {"claimRef": {"uid": "1"}, "persistentVolumeReclaimPolicy": "Delete"}
    require_volume_files({"metadata": {"name": "nfs"}, "spec": spec, "status": {"phase": "Failed"}})


def test_every_command_marks_or_refuses_a_gap(site, monkeypatch):
    for name in ("lost", "changed", "unchanged"):
        site.run(f"create configmap {name} --from-literal database=old")
    (old,) = (version["revision"] for version in json.loads(site.run("history cm/lost -o json"))["versions"])
    with monkeypatch.context() as full_disk:
        full_disk.setattr(files, "measure_free_bytes", lambda folder: 0)
        site.run("""patch configmap lost -p '{"data": {"database": "new"}}'""")
        moment = json.loads(site.run("history cm/lost -o json"))["versions"][-1]["time"]
        site.run("delete configmap lost")
        site.run("label configmap changed a=b")
        revision = int(site.cluster.get("configmap/changed")["metadata"]["resourceVersion"])
        run_on_cluster(site.cluster, compact(site.cluster._target, revision))
    assert re.search(r"^revision .*\ngap: .* were not recorded\nrevision ", site.run("history cm/changed"))
    assert "gap" not in site.run("history cm/unchanged")
    assert f"--revision {old}`" in site.run("history cm/lost")
    assert "existed only in a gap" in site.run("history cm/never", 1)
    for line, code in ("get cm --at {}", 1), ("diff cm --at {}", 2), ("fork --at {} -- true", 1):
        assert "in a gap of the history" in site.run(line.format(moment), code)
    for line in ("undelete cm/lost", f"undelete cm/lost --revision {revision - 1}"):
        assert f"were not recorded. To create the last version before the gap, use --revision {old}" in site.run(
            line, 1
        )
    site.run(f"undelete cm/lost --revision {old}")
    assert site.cluster.get("configmap/lost")["data"] == {"database": "old"}
