"""The errors of runtimes. ``reason`` appears in the waiting state of a container and in Events."""


class RuntimeFailure(Exception):
    """An operation failed. The kubelet shows ``reason`` and ``message`` and retries later."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(f"{reason}: {message}")
        self.reason = reason
        self.message = message


class DriverRefusal(RuntimeFailure):
    """A driver has answered with a final error, so the operation is not under way. ``code`` names a gRPC status."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__("FailedMount", message)
        self.code = code


class PodRejection(RuntimeFailure):
    """The pod cannot start on this node, and fails with ``reason``."""


class ClaimFailure(RuntimeFailure):
    """The ResourceClaims of a pod were not prepared or not unprepared."""

    def __init__(self, verb: str, cause: Exception | str) -> None:
        text = cause.message if isinstance(cause, RuntimeFailure) else cause
        super().__init__(f"Failed{verb.title()}DynamicResources", f"Failed to {verb} dynamic resources: {text}")


class ImageFailure(RuntimeFailure):
    """The image is not available: ErrImagePull, ErrImageNeverPull or InvalidImageName."""


class OnlyLocalImage(ImageFailure):
    """The registry lacks the image or is unreachable, but ``image_id`` was built or loaded under its name.

    ``is_doubtful``: the runtime cannot rule out that a user has pulled the image from that registry.
    """

    def __init__(self, error: ImageFailure, image_id: str, *, is_doubtful: bool = False) -> None:
        super().__init__(error.reason, error.message)
        self.is_doubtful = is_doubtful
        self.image_id = image_id


def pull_error(image: str, cause: str) -> ImageFailure:
    return ImageFailure("ErrImagePull", f'failed to pull image "{image}": {cause}')


def never_pull_error(image: str) -> ImageFailure:
    return ImageFailure("ErrImageNeverPull", f'Container image "{image}" is not present with pull policy of Never')


class ImageInUse(RuntimeFailure):
    """An image was not removed, because a container or another image uses it."""

    def __init__(self, message: str) -> None:
        super().__init__("RemoveFailed", message)


class ExecTimeout(RuntimeFailure):
    """A command exceeded its timeout."""

    def __init__(self, command: list[str], seconds: float) -> None:
        super().__init__("ExecTimeout", f'command "{" ".join(command)}" timed out after {seconds:g}s')


class NoSuchContainer(RuntimeFailure):
    def __init__(self, container_id: str) -> None:
        super().__init__("ContainerNotFound", f"container {container_id!r} is not known to the runtime")
