"""The web page at ``/ui``.

``routes`` lists the HTTP routes that Kubernetes lacks, which the composition root passes to the HTTP server. ``pages``
has the files of the page, ``past`` serves the history, and ``reasons`` with ``reads`` the causes. Logins are in
``apiserver.authentication.sessions``. The page reads and writes everything else through the Kubernetes API, as its
user. Its source in ``web/`` is TypeScript. ``make ui`` builds it into ``site/``, which is committed: an installation
needs no Node.js.
"""
