"""Logs, exec, attach and port-forward on a node.

In reading order: ``session_opener`` (opens a session), ``sessions`` (one child actor per session), ``dialing``
(connects to a port of a pod).
"""
