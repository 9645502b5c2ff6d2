"""Finds out why an object is in its state: the root cause in one sentence, and what to do next.

A diagnosis begins with the object and follows its dependencies. The functions do no I/O: they are generators that yield
``ReadObjects`` and receive the objects. Thus the command (``cli.verb.why``) and the API server (``ui.reasons``) run the
same code, with the permissions of the user.

The components supply the reasons (``api.reason``). A diagnosis evaluates the plan of a controller or the filters of the
scheduler on the current objects, and asks admission by a dry run. If no reason results, it says so.

In reading order:

- ``search`` (the reads and their drivers), ``diagnosis`` (the entry point and its table of kinds), ``text``
- ``permissions`` (what follows from a forbidden read), ``suspension`` (objects on which a component fails),
  ``refused_apply`` (objects in the way of a controller)
- pods: ``pod``, ``scheduling``, ``containers``, ``sources``, ``mounts``, ``storage``, ``devices``, ``remedies/``
- ``workloads/``, and ``admission`` (why an object cannot be created)
- other kinds: ``node``, ``service``, ``policy``, ``references``, ``other`` (also the answer for an unknown cause)
- ``owners`` (advice that fits a pod's workload), ``surprises`` and ``facts`` (objects that work)
- ``warning_events`` (causes that show in no status), ``freshness`` (whether a warning still applies)
- ``traffic/`` (a connection to a pod, and the address for the user)
- ``survey/`` (the diagnoses of all objects as one list), ``indexes`` and ``pod_summary`` (what these diagnoses share)
- ``deletions/`` (objects that are being deleted or are gone)
- ``history/`` and ``fields`` find the writes that led to the state, and ``report`` formats them
"""
