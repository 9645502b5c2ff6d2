import pytest

from orchestrator.cli.main import main
from orchestrator.cli.verb.rollouts import rollout
from podium import Cluster
from tests.embedding.manifests import WEB


@pytest.mark.slow
def test_an_undo_succeeds_although_the_deployment_is_written_meanwhile(tmp_path, monkeypatch):
    find_target = rollout.past.find_rollback_target

    def write_and_find_target(*arguments):
        cluster.patch("deployment/web", {"status": {"collisionCount": 1}})
        return find_target(*arguments)

    monkeypatch.setattr(rollout.past, "find_rollback_target", write_and_find_target)
    with Cluster.start(serve=True) as cluster:
        (tmp_path / "kubeconfig").write_text(cluster.kubeconfig())
        for image in ("nginx:1", "nginx:2"):
            cluster.apply(WEB.replace("nginx:1", image))
            cluster.wait("deployment/web", "Available")
        assert main(["rollout", "undo", "deployment/web", "--kubeconfig", str(tmp_path / "kubeconfig")]) == 0
        assert cluster.get("deployment/web").spec.template.spec.containers[0].image == "nginx:1"
