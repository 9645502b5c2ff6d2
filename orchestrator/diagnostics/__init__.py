"""Finds out why an object is in its state: the root cause in one sentence, and what to do next.

A diagnosis begins with the object and follows its dependencies. The functions do no I/O: they are generators that yield
``ReadObjects`` and receive the objects. Thus the command (``cli.verb.why``) and the API server (``ui.reasons``) run the
same code, with the permissions of the user.

In reading order:

- ``search`` (the reads and their drivers), ``diagnosis`` (the entry point and its table of kinds), ``text``
- pods: ``pod``, ``scheduling``, ``containers``, ``storage``, ``devices``
- workloads: ``workload``, ``job``, ``autoscaler``, ``budget``
- other kinds: ``node``, ``service``, ``policy``, ``references``, ``other``
- deletions: ``deletion`` (why an object still exists), ``deleted`` (who deleted it)
- ``chain`` and ``fields`` find the writes that led to the state, and ``report`` formats them
"""
