"""The HTTPS front end of the API server: converts HTTP requests to messages and replies to HTTP responses.

It has no code for specific kinds and makes no decisions about requests. ``orchestrator.cluster`` starts its actor
``HttpServer``, in the process of the ``ApiServer`` or in another; the two communicate by messages, except that
in one process the GET of an object needs none (``reads.local``).

| in the order of a request | |
|---|---|
| ``server``, ``routing`` | the actor, with its routing table and its list of middleware; the router |
| ``middleware``, ``identity``, ``audit`` | the middleware; authentication and audit events of a request |
| ``paths``, ``verbs``, ``query``, ``deadline`` | parse the path, the method and the query |
| ``delete_query`` | what remains of the query of a DELETE that has a body |
| ``resolution`` | checks the scope, subresource and verb of a request against its resource |
| ``definitions``, ``deprecations`` | the served resources, and warnings for deprecated ones |
| ``limits/`` | authorization before a body is read; the memory that one user may hold |
| ``encoding/`` | request bodies, content negotiation and responses |
| ``warming/`` | encodes the objects of large kinds while the process is idle |
| ``watch_stream``, ``watching``, ``websocket_streams`` | watches; watches and logs over WebSocket |
| ``pending_writes`` | a write's response goes out before its watch events and the writer's later lists |
| ``nonresource``, ``documents/``, ``metrics``, ``request_metrics``, ``cluster_info`` | the non-resource paths |
| ``request_counts`` | the requests of each client, for ``podium bench`` |
| ``aggregated``, ``history`` | requests for aggregated APIs; reads at an earlier time |
| ``streams``, ``session_requests`` | end long-running requests when the server stops or their session or node ends |

The routes of logs, exec and proxies are in ``streaming.routes``. The routes of the web page are passed in.
"""
