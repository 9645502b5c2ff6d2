"""Keeps a new pod in the foreground, for ``podium run -i``: connects to its program and returns its exit code."""

import sys
from collections.abc import Callable
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import CHUNK_BYTES, ApiError
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.remote.watching import watch_object
from orchestrator.cli.show.progress import show_progress
from orchestrator.cli.verb.containers.exec import connect_terminal
from orchestrator.daemon.progress import format_duration

Object = dict[str, Any]
TERMINAL_PHASES = ("Succeeded", "Failed")
END_SECONDS = 60.0
"""How long to wait, after the program has ended, for the pod's status to report the exit code."""


def attach_until_exit(session: CommandSession, pod: Object, *, stdin: bool, tty: bool, seconds: float) -> int:
    """Connect to the pod's first container once it runs, which may take ``seconds``.

    Returns its exit code when the pod ends; 0 for a pod that restarts it.
    """
    name = pod["metadata"]["name"]
    with show_progress(f"waiting until pod/{name} runs"):
        current_pod = wait_for_pod_state(session, pod, has_started, seconds)
    if current_pod["status"].get("phase") in TERMINAL_PHASES or not stdin:
        copy_log(session, pod, follow=True)
    else:
        printed = copy_log(session, pod, follow=False)
        try:
            connect_terminal(
                session, pod, "attach", [("container", _get_first_container_name(pod))], stdin=stdin, tty=tty
            )
        except ApiError:
            raise
        except CommandError:  # The program ended before the attach, so print the rest of its log.
            copy_log(session, pod, follow=True, skip=printed)
    if pod["spec"]["restartPolicy"] != "Never":
        return 0
    return get_exit_code(
        wait_for_pod_state(session, pod, lambda obj: obj["status"].get("phase") in TERMINAL_PHASES, END_SECONDS)
    )


def delete_pod(session: CommandSession, pod: Object) -> None:
    metadata = pod["metadata"]
    session.connection.request(
        "DELETE", session.find_resource("pods").build_path(metadata["namespace"], metadata["name"])
    )


def has_started(pod: Object) -> bool:
    """Whether the pod's program has started, even if it has already ended."""
    states = [entry.get("state") or {} for entry in pod["status"].get("containerStatuses") or ()]
    return pod["status"].get("phase") in TERMINAL_PHASES or any(
        "running" in entry or "terminated" in entry for entry in states
    )


def get_exit_code(pod: Object) -> int:
    for container_status in pod["status"].get("containerStatuses") or ():
        terminated = (container_status.get("state") or {}).get("terminated")
        if terminated is not None:
            return int(terminated["exitCode"])
    raise CommandError(f"pod/{pod['metadata']['name']}: {pod['status'].get('message') or 'its program did not run'}")


def wait_for_pod_state(session: CommandSession, pod: Object, check: Callable[[Object], bool], seconds: float) -> Object:
    """The pod in the first state that passes ``check``. Raises ``CommandError`` if there is none in time."""
    metadata = pod["metadata"]
    title = f"pod/{metadata['name']}"
    for current_pod in watch_object(
        session, session.find_resource("pods"), metadata["namespace"], metadata["name"], seconds
    ):
        if current_pod is None:
            raise CommandError(f"{title} was deleted")
        if check(current_pod):
            return current_pod
    raise CommandError(f"waited {format_duration(seconds)} for {title}; `podium why {title}` says what it lacks")


def copy_log(session: CommandSession, pod: Object, *, follow: bool, skip: int = 0) -> int:
    """Print the container's log except for its first ``skip`` bytes; with ``follow``, until the program ends.

    Returns the size of the log in bytes, including the skipped ones.
    """
    size = 0
    path = session.find_resource("pods").build_path(pod["metadata"]["namespace"], pod["metadata"]["name"], "log")
    with session.connection.open_stream(
        path, {"container": _get_first_container_name(pod), "follow": follow}, accept="*/*"
    ) as response:
        while chunk := response.read1(CHUNK_BYTES):
            sys.stdout.buffer.write(chunk[max(skip - size, 0) :])
            sys.stdout.buffer.flush()
            size += len(chunk)
    return size


def _get_first_container_name(pod: Object) -> str:
    name: str = pod["spec"]["containers"][0]["name"]
    return name
