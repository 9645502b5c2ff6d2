"""HTTP/1.1 has no pings, so a client asks the server to end each watch early. A watch that outlasts this is dead."""

WATCH_SECONDS = 45
"""The ``timeoutSeconds`` of a watch that its client opens again."""
WATCH_SLACK_SECONDS = 10
"""A watch is given up when it has been silent for its ``timeoutSeconds`` and this long."""
STREAM_ENDED = "the server ended the stream"
