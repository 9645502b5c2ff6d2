"""Runs a task in a pod with the official client, and returns the task's log."""

from contextlib import suppress

from kubernetes import client, config, watch
from urllib3.exceptions import HTTPError


class TaskFailed(Exception):
    pass


def run_task(image, namespace="default"):
    container = {"name": "main", "image": image, "resources": {"limits": {"memory": "256Mi"}}}
    manifest = {"metadata": {"generateName": "task-"}, "spec": {"restartPolicy": "Never", "containers": [container]}}
    with config.new_client_from_config() as connection:
        api = client.CoreV1Api(connection)
        pod = api.create_namespaced_pod(namespace, manifest)
        wait_for_phase(api, pod, "Running", "Succeeded")
        print_live_log(api, pod)
        wait_for_phase(api, pod, "Succeeded")  # The end of the log stream does not mean that the task has ended.
        return open_log(api, pod).data.decode().splitlines()


def open_log(api, pod, **options):
    return api.read_namespaced_pod_log(pod.metadata.name, pod.metadata.namespace, _preload_content=False, **options)


def print_live_log(api, pod):
    with suppress(HTTPError, client.ApiException):  # A broken log must not fail the task.
        for line in open_log(api, pod, follow=True):
            print(line.decode(), end="")


def wait_for_phase(api, pod, *phases):
    for state in follow_pod(api, pod):
        if state.status.phase in phases:
            return
        if reason := find_failure(state):
            raise TaskFailed(reason)
    raise TaskFailed("the pod was deleted")


def follow_pod(api, pod):
    query = {"namespace": pod.metadata.namespace, "field_selector": f"metadata.name={pod.metadata.name}"}
    while (listing := api.list_namespaced_pod(**query)).items:
        yield listing.items[0]
        version = listing.metadata.resource_version
        try:
            for event in watch.Watch().stream(api.list_namespaced_pod, resource_version=version, **query):
                yield event["object"]
        except client.ApiException as error:
            if error.status != 410:  # An expired resource version needs a new list.
                raise


def find_failure(pod):
    if pod.status.reason:
        return pod.status.reason
    if pod.metadata.deletion_timestamp:
        return "the pod was deleted"
    for container in pod.status.container_statuses or ():
        waiting, terminated = container.state.waiting, container.state.terminated
        if waiting and waiting.reason in ("ErrImagePull", "ImagePullBackOff"):
            return "the image is missing"
        if terminated and pod.status.phase == "Failed":
            return f"{terminated.reason}, exit code {terminated.exit_code}"
    return None
