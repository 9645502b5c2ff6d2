"""Reads ``resolv.conf`` files. Pure."""

from __future__ import annotations


def nameservers(text: str) -> list[str]:
    """The name servers in a ``resolv.conf``, in order."""
    words = (line.split() for line in text.splitlines())
    return [word[1] for word in words if len(word) > 1 and word[0] == "nameserver"]
