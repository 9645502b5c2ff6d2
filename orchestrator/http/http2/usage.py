"""What all HTTP/2 connections of one caller hold together. A caller is a user, or else a client address."""

from __future__ import annotations

from dataclasses import dataclass

MAX_ADDRESS_STREAMS = 4_096
"""The most concurrent requests of one caller, as many as it may have HTTP/1.1 connections."""
MAX_ADDRESS_UNREAD_BYTES = 64 * 1024 * 1024
"""The most bytes of one caller's request bodies that may wait for their handlers."""
RESERVED_STREAMS = 16
"""Connections whose user is unknown share the limits of one caller. Each may still open this many streams and fill the
window of one stream, so that clients without credentials cannot lock out a user."""


@dataclass
class AddressUsage:
    streams: int = 0
    unread_bytes: int = 0
