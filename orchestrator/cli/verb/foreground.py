"""Keeps a new pod in the foreground, for ``podium run -i``: connects to its program and returns its exit code."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

from orchestrator.cli.remote.connection import CHUNK_BYTES, ApiError
from orchestrator.cli.remote.session import Session
from orchestrator.cli.remote.watching import follow
from orchestrator.cli.show.progress import progress
from orchestrator.cli.terminal import CommandError, duration
from orchestrator.cli.verb.exec import converse

Object = dict[str, Any]
ENDED = ("Succeeded", "Failed")
END_SECONDS = 60.0
"""How long to wait, after the program has ended, for the pod's status to report the exit code."""


def accompany(session: Session, pod: Object, *, stdin: bool, tty: bool, seconds: float) -> int:
    """Connect to the pod's first container once it runs, which may take ``seconds``.

    Returns its exit code when the pod ends; 0 for a pod that restarts it.
    """
    name = pod["metadata"]["name"]
    with progress(f"waiting until pod/{name} runs"):
        now = reached(session, pod, began, seconds)
    if now["status"].get("phase") in ENDED or not stdin:
        copy_log(session, pod, follow=True)
    else:
        printed = copy_log(session, pod, follow=False)
        try:
            converse(session, pod, "attach", [("container", _container(pod))], stdin=stdin, tty=tty)
        except ApiError:
            raise
        except CommandError:  # The program ended before the attach, so print the rest of its log.
            copy_log(session, pod, follow=True, skip=printed)
    if pod["spec"]["restartPolicy"] != "Never":
        return 0
    return exit_code(reached(session, pod, lambda obj: obj["status"].get("phase") in ENDED, END_SECONDS))


def remove(session: Session, pod: Object) -> None:
    metadata = pod["metadata"]
    session.connection.call("DELETE", session.find("pods").path(metadata["namespace"], metadata["name"]))


def began(pod: Object) -> bool:
    """Whether the pod's program has started, even if it has already ended."""
    states = [one.get("state") or {} for one in pod["status"].get("containerStatuses") or ()]
    return pod["status"].get("phase") in ENDED or any("running" in one or "terminated" in one for one in states)


def exit_code(pod: Object) -> int:
    for one in pod["status"].get("containerStatuses") or ():
        ended = (one.get("state") or {}).get("terminated")
        if ended is not None:
            return int(ended["exitCode"])
    raise CommandError(f"pod/{pod['metadata']['name']}: {pod['status'].get('message') or 'its program did not run'}")


def reached(session: Session, pod: Object, check: Callable[[Object], bool], seconds: float) -> Object:
    """The pod in the first state that passes ``check``. Raises ``CommandError`` if there is none in time."""
    metadata = pod["metadata"]
    title = f"pod/{metadata['name']}"
    for now in follow(session, session.find("pods"), metadata["namespace"], metadata["name"], seconds):
        if now is None:
            raise CommandError(f"{title} was deleted")
        if check(now):
            return now
    raise CommandError(f"waited {duration(seconds)} for {title}; `podium why {title}` says what it lacks")


def copy_log(session: Session, pod: Object, *, follow: bool, skip: int = 0) -> int:
    """Print the container's log except for its first ``skip`` bytes; with ``follow``, until the program ends.

    Returns the size of the log in bytes, including the skipped ones.
    """
    size = 0
    path = session.find("pods").path(pod["metadata"]["namespace"], pod["metadata"]["name"], "log")
    with session.connection.open(path, {"container": _container(pod), "follow": follow}, accept="*/*") as answer:
        while chunk := answer.read1(CHUNK_BYTES):
            sys.stdout.buffer.write(chunk[max(skip - size, 0) :])
            sys.stdout.buffer.flush()
            size += len(chunk)
    return size


def _container(pod: Object) -> str:
    name: str = pod["spec"]["containers"][0]["name"]
    return name
