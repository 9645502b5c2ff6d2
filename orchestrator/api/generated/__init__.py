"""The data that ``make kubernetes`` reads from the Go modules, in one folder for each release. Never edited by hand."""

from importlib.resources import files

from orchestrator.version import find_release_minor


def read_generated_file(name: str, minor: int) -> bytes:
    """A file of the release that serves Kubernetes 1.``minor``."""
    return (files(__package__) / f"1.{find_release_minor(minor)}" / name).read_bytes()
