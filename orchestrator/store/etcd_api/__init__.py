"""etcd's v3 JSON gateway in front of the store, for clients that speak etcd's HTTP API.

Owns the HTTP server and the translation between etcd's messages and the store's. It calls the store's actor; the HTTP
protocol is in ``orchestrator.http.http1_server``. The modules in reading order:

- ``server``: the actor with its routes
- ``messages``, ``responses``, ``errors``: etcd's requests, responses and errors
- ``kv``, ``ranges``, ``txn``, ``leases``, ``watching``, ``maintenance``: the handlers of the requests
"""
