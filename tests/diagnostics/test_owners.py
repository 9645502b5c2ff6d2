"""The answer of ``podium why`` fits the owner of the pod, its current template, and the runtime."""

import pytest

from orchestrator import Behaviour, Rule
from tests.diagnostics.situations import HUGE_CPU_REQUEST, job, workload

pytestmark = pytest.mark.cluster(nodes=1)
RULES = (
    Rule(Behaviour(pull_error="manifest unknown"), image="app:typo"),
    Rule(Behaviour(run_seconds=2, exit_code=42), image="app:crash"),
)


def build_cronjob(image):
    template = f"{{spec: {{restartPolicy: Never, containers: [{{name: main, image: '{image}'}}]}}}}"
    job_template = f"{{spec: {{backoffLimit: 0, template: {template}}}}}"
    spec = f"schedule: '0 * * * *', concurrencyPolicy: Forbid, jobTemplate: {job_template}"
    return f"{{apiVersion: batch/v1, kind: CronJob, metadata: {{name: backup}}, spec: {{{spec}}}}}"


async def start_first_job(cluster, image):
    cluster.behave(*RULES)
    await cluster.apply(build_cronjob(image))
    await cluster.advance(3600 - cluster.system.clock.time() % 3600 + 30)
    [first_job] = await cluster.list("jobs")
    return f"job/{first_job.metadata.name}"


async def test_the_job_that_blocks_a_corrected_cronjob_is_to_be_deleted(cluster):
    old_job = await start_first_job(cluster, "app:typo")
    assert (await cluster.why(old_job)).endswith(f"Change the template of cronjob/backup, then delete {old_job}.")
    await cluster.apply(build_cronjob("app:2"))
    [pod] = await cluster.list("pods")
    for title in ("cronjob/backup", old_job, f"pod/{pod.metadata.name}", "namespace/default"):
        answer = await cluster.why(title)
        assert answer.endswith(f"kubectl delete {old_job}")
        assert "Correct the name" not in answer


async def test_a_corrected_cronjob_whose_last_job_failed_only_has_to_run_again(cluster):
    await start_first_job(cluster, "app:crash")
    await cluster.apply(build_cronjob("app:2"))
    assert (await cluster.why("cronjob/backup")).endswith("kubectl create job NAME --from=cronjob/backup")


@pytest.mark.parametrize(
    ("kind", "more", "advice"),
    [
        ("StatefulSet", "", "kubectl delete {pod}"),
        ("DaemonSet", "updateStrategy: {type: OnDelete}", "kubectl delete {pod}"),
        ("ReplicaSet", "", "kubectl delete {pod}"),
        ("Deployment", "paused: true", "podium why deployment/web"),
    ],
)
async def test_a_pod_of_an_older_template_is_not_to_be_corrected_again(cluster, kind, more, advice):
    cluster.behave(*RULES)
    await cluster.apply(workload(kind, image="app:typo"))
    await cluster.advance(10)
    [title] = [f"pod/{pod.metadata.name}" for pod in await cluster.list("pods")]
    assert (await cluster.why(title)).endswith(f"comes from the template of {kind.lower()}/web.")
    await cluster.apply(workload(kind, more, image="app:2"))
    await cluster.advance(10)
    assert (await cluster.why(title)).endswith(advice.format(pod=title))


@pytest.mark.parametrize(
    ("manifest", "text"),
    [
        (job("backoffLimit: 2, ").replace("Never", "OnFailure").replace("app:1", "app:crash"), "exit code 42"),
        (job("activeDeadlineSeconds: 20, ").replace("app:1", "app:typo"), "manifest unknown"),
        (job("activeDeadlineSeconds: 20, ").replace('"app:1"', f"app, {HUGE_CPU_REQUEST}"), "Insufficient cpu"),
    ],
    ids=["crash", "image", "unscheduled"],
)
async def test_a_failed_job_says_what_was_wrong_with_the_pod_that_it_deleted(cluster, manifest, text):
    cluster.behave(*RULES)
    await cluster.apply(manifest)
    await cluster.wait("job/import", "Failed", timeout=300)
    await cluster.advance(10)
    assert await cluster.list("pods") == []
    answer = await cluster.why("job/import")
    assert text in answer
    assert answer.endswith("delete the Job and create it again.")
