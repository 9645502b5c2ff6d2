"""The ``/var/log`` of a node, in which log collectors find the logs of its containers.

In reading order: ``publisher`` (keeps the directory up to date), ``directory`` (its layout and files), ``copying``
(continues the copy of a log that a runtime has in another format), ``host_paths`` (which volumes lead there).
"""
