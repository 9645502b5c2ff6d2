"""``--at REVISION|TIME``: read objects as they were, from the history that the cluster recorded."""

import re
from datetime import datetime, timedelta
from urllib.parse import quote

from orchestrator.apimachinery.durations import parse_duration_with_days
from orchestrator.apimachinery.timestamps import parse_time, rfc3339_micro
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection, ApiError
from orchestrator.cli.remote.durations import POINT_IN_TIME_EXAMPLES

AT_PATH = "/podium/v1/at/"
_TIME_OF_DAY = re.compile(r"\d{1,2}:\d{2}(:\d{2})?")


def format_point_in_time(text: str, now: datetime) -> str:
    """Converts the value of ``--at`` to the server's format. A time without a zone gets the zone of ``now``."""
    text = text.strip().removesuffix("ago").strip()
    if text.isdecimal():
        return text
    try:
        if _TIME_OF_DAY.fullmatch(text):
            hour, minute, second = [*map(int, text.split(":")), 0][:3]
            at = now.replace(hour=hour, minute=minute, second=second, microsecond=0)
            return rfc3339_micro((at if at <= now else at - timedelta(days=1)).timestamp())
        if "-" in text:
            at = datetime.fromisoformat(text)
            return rfc3339_micro((at if at.tzinfo else at.replace(tzinfo=now.tzinfo)).timestamp())
        parse_duration_with_days(text)
    except ValueError:
        raise CommandError(f"--at: expected {POINT_IN_TIME_EXAMPLES}, found {text!r}", code=2) from None
    return text


def pin_connection_to_time(connection: ApiConnection, at: str) -> float:
    """Make ``connection`` read the cluster as it was at ``at``. Returns that time in Unix seconds."""
    try:
        resolved = connection.get(AT_PATH + quote(format_point_in_time(at, datetime.now().astimezone())))
    except ApiError as error:
        connection.close()  # The caller has not entered its session yet.
        if error.code == 404:
            server = connection.access.server
            raise CommandError(f"{server} keeps no history that clients can read: it is not Podium") from error
        raise
    connection.prefix = f"{AT_PATH}{resolved['revision']}"
    return parse_time(resolved["time"])
