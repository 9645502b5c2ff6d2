"""The web page at ``/ui`` and its logins.

``pages`` serves the files of the page, ``sessions`` exchanges the link of ``podium ui`` for a token, and ``routes`` has
the HTTP requests that Kubernetes lacks: ``past`` answers those for the history, ``reasons`` with ``reads`` those for
causes. The page reads and writes everything else through the Kubernetes API, as its user. Its source in ``web/`` is
TypeScript. ``make ui`` builds it into ``site/``, which is committed: an installation needs no Node.js.
"""
