"""The actions of a plan, which bring a pod from its observed to its specified state."""

import msgspec


class Action(msgspec.Struct, frozen=True):
    """One step. If it fails, the rest of the plan is dropped and a new plan is made from the state observed then."""


class PrepareVolumes(Action, frozen=True):
    """Create the pod's volumes, before its containers."""


class CreateSandbox(Action, frozen=True):
    attempt: int


class StopSandbox(Action, frozen=True):
    """Stop the sandbox. Logs and exit statuses remain."""


class RunContainer(Action, frozen=True):
    """Provide the image, create and start the container, and run its postStart hook."""

    name: str
    attempt: int


class ConfirmStart(Action, frozen=True):
    """Complete a ``RunContainer`` whose container has started although the runtime reported a failure."""

    name: str


class StopContainer(Action, frozen=True):
    """Begin to stop the container: the preStop hook, then the stop signal. It is killed at ``deadline``."""

    name: str
    deadline: float
    message: str
    runs_hook: bool = True


class SignalContainer(Action, frozen=True):
    """Send the stop signal, after the preStop hook."""

    name: str


class KillContainer(Action, frozen=True):
    name: str


class RemoveContainer(Action, frozen=True):
    """Remove an attempt that runs or may begin to run, and so must not exist beside the next attempt."""

    container_id: str


class ResizeContainer(Action, frozen=True):
    """Give the running container the CPU and memory that were granted."""

    name: str


class ResizePod(Action, frozen=True):
    """Apply the granted pod-level resources. With ``grow``, apply only the increases; decreases come later."""

    grow: bool


class ResizeVolume(Action, frozen=True):
    """Give a volume in memory the size that was granted."""

    name: str


class ResetContainers(Action, frozen=True):
    """Remove all attempts of all containers, so that the pod starts again with its init containers."""

    container_ids: tuple[str, ...]


class RemovePod(Action, frozen=True):
    """Remove the pod from the runtime, and its volumes."""


class DeletePod(Action, frozen=True):
    """Delete the API object with grace period 0, because nothing of the pod is left on the node."""
