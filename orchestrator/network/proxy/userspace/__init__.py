"""The dataplane that forwards connections with asyncio, where the kernel does not forward them.

In reading order: ``dataplane``, ``tcp``, ``udp``.
"""
