"""Logs, exec, attach and port-forward on a node.

In reading order: ``session_opener`` (opens a session), ``sessions`` (one child actor per session), ``dialing``
(connects to a port of a pod), ``system_logs`` (reads the logs of the machine), ``log_query`` (pure: parses the queries
for those logs).
"""
