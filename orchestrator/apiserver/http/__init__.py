"""The HTTPS front end of the API server: converts HTTP requests to messages and replies to HTTP responses.

It has no code for specific kinds and makes no decisions about requests. The composition root starts its actor
``HttpServer``, in the process of the ``ApiServer`` or in another; the two communicate only by messages. In the order of
a request: ``door`` (the routing table and the list of middleware), ``routing``, ``paths``, ``middleware``, ``query``,
``bodies``, ``negotiation``, ``responses`` (with ``tables``, ``jsoncache`` and ``listcache``), ``watching``.
``nonresource`` serves the other paths, with documents from ``plain`` and metrics from ``measures``. The routes of logs,
exec and proxies are in ``streaming.routes``; the composition root passes in the routes of the web page.
"""
