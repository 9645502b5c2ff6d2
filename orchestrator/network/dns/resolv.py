"""Reads ``resolv.conf`` files. Pure."""

from __future__ import annotations


def parse_nameservers(text: str) -> list[str]:
    """The name servers in a ``resolv.conf``, in order."""
    rows = (line.split() for line in text.splitlines())
    return [row[1] for row in rows if len(row) > 1 and row[0] == "nameserver"]
