"""Reads the query parameter ``timeout``: how long a client wants to wait for the response. Pure."""

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.durations import parse_go_duration

REQUEST_SECONDS = 60.0
"""The timeout of a request without the parameter, and the maximum with it (upstream's default)."""


def parse_timeout(text: str) -> float:
    """The timeout for the value of the parameter. Raises BadRequest for anything but a duration of Go."""
    try:
        seconds = parse_go_duration(text) if text else 0.0
    except ValueError as error:
        raise errors.bad_request(f"invalid timeout specified in the request URL - time: {error}") from error
    return seconds if 0 < seconds < REQUEST_SECONDS else REQUEST_SECONDS
