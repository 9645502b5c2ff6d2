"""The JSON form of an object's past versions, for the history and for diagnoses."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339_micro
from orchestrator.apiserver.frontend_messages import PastVersion


def encode_version(past_version: PastVersion) -> Object:
    """A version as JSON. ``time``, ``cause`` and ``deleted`` are omitted if they are unknown or false."""
    version = {
        "revision": past_version.revision,
        "by": past_version.by,
        "object": past_version.object,
        "created": past_version.created,
    }
    optional = {
        "time": past_version.at and rfc3339_micro(past_version.at),
        "cause": past_version.cause,
        "deleted": past_version.deleted,
    }
    return version | {name: value for name, value in optional.items() if value}
