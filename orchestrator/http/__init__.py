"""HTTP protocol code that knows nothing of Kubernetes objects.

| in reading order | |
|---|---|
| ``headers``, ``proxying``, ``grpc`` | what proxies need to forward requests and responses |
| ``client_response`` | lets aiohttp's clients read a response to its end over uvloop's TLS |
| ``environment_proxy`` | selects the proxy for outbound requests from ``HTTPS_PROXY`` and ``NO_PROXY`` |
| ``tunnel`` | connections that have switched to another protocol, such as WebSocket |
| ``spdy`` | the framing of exec, attach and port-forward |
| ``limits/`` | the limits of all servers on connections, request heads and slow clients |
| ``server``, ``http2/`` | a server for HTTP/1.1 and HTTP/2 on the same port; HTTP/2 itself |
| ``http1_server`` | a minimal HTTP/1.1 server on httptools |
| ``grpc_client`` | a minimal gRPC client for the etcd backend |

The proxies are in the API server (``proxy`` subresources, aggregated APIs) and in the routers of Ingresses and
Gateways. The API server and the kubelet's ``cri`` runtime speak SPDY. The store uses ``http1_server`` for the etcd API.
"""
