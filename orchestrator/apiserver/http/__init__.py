"""The HTTPS front end of the API server: converts HTTP requests to messages and replies to HTTP responses.

It has no code for specific kinds and makes no decisions about requests. The composition root starts its actor
``HttpDoor``, in the process of the ``ApiServer`` or in another; the two communicate only by messages. In the order of a
request: ``door``, ``paths``, ``query``, ``bodies``, ``negotiation``, ``answers`` (with ``tables``, ``jsoncache`` and
``listcache``), ``watching``. ``plain`` serves the non-resource paths, ``measures`` the metrics.
"""
