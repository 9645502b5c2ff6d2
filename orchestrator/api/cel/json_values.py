"""Converts the values of expressions to JSON."""

import base64
from typing import Any

from orchestrator.api.cel.library.times import format_duration, format_timestamp
from orchestrator.api.cel.values import NOTHING, Duration, Optional, Timestamp, Uint, count_steps


def convert_to_json(value: Any) -> Any:
    """Convert a value of an expression to JSON. An optional without a value becomes null."""
    if isinstance(value, list):
        count_steps(len(value))
        return [convert_to_json(item) for item in value]
    if isinstance(value, dict):
        count_steps(len(value))
        return {str(key): convert_to_json(item) for key, item in value.items()}
    if isinstance(value, Optional):
        return None if value is NOTHING else convert_to_json(value.value)
    if isinstance(value, Timestamp):
        return format_timestamp(value)
    if isinstance(value, Duration):
        return format_duration(value)
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    return int(value) if isinstance(value, Uint) else value
