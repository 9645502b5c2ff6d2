"""What all HTTP/2 connections of one client address hold together. One connection alone can hold 1,000 streams."""

from __future__ import annotations

from dataclasses import dataclass

MAX_ADDRESS_STREAMS = 4_096
"""The most concurrent requests of one address, as many as it may have HTTP/1.1 connections."""
MAX_ADDRESS_UNREAD_BYTES = 64 * 1024 * 1024
"""The most bytes of one address's request bodies that may wait for their handlers."""


@dataclass
class AddressUsage:
    streams: int = 0
    unread_bytes: int = 0
