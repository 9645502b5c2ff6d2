"""The web page at ``/ui``.

``routes`` lists the HTTP routes that Kubernetes lacks, which ``orchestrator.cluster`` passes to the HTTP server.
``pages`` has the files of the page, ``history`` with ``versions`` serves the recorded changes, ``reasons`` with
``reads`` and ``log_tail`` the diagnoses, ``namespace_map`` with ``map_links`` the map, ``manifests`` the text of the
editor, and ``responses`` builds their responses. Logins are in ``apiserver.authentication.sessions``. The page reads
and writes everything else through the Kubernetes API, as its user. Its source in ``web/`` is TypeScript. ``make ui``
builds it into ``site/``, which is committed: an installation needs no Node.js.
"""
