"""The built-in Ingress controller: a router for HTTP, HTTPS and WebSocket on ports 80 and 443.

It serves the Ingresses of the class ``podium``, which is the default. Nothing listens before the first one exists. The
controller of another class, such as ingress-nginx, can run beside it.

| module, in reading order | contents |
|---|---|
| ``path_index`` | pure: the rules that may match a path, for Gateway API too |
| ``table`` | pure: which backend serves a host and path |
| ``host_options`` | pure: the annotations that the Ingresses of a host share |
| ``routing`` | pure: the table and the warnings of a set of Ingresses |
| ``table_update`` | pure: computes only the routes that a change affects |
| ``certificates`` | TLS contexts, and their selection by SNI, for Gateway API too |
| ``host_certificates`` | which Ingress provides the certificate of each host |
| ``backends`` | the endpoints of a Service, for Gateway API too |
| ``guard`` | keeps the routers from the machine's loopback and link-local addresses |
| ``cors`` | pure: the CORS filter, for Gateway API too |
| ``actions`` | pure: redirects, rewrites and CORS, from the annotations that ``api.ingress`` accepts |
| ``forwarder`` | sends a request to an endpoint and streams the response back |
| ``mirroring`` | sends copies of requests to mirror backends |
| ``requests`` | redirects, refuses or forwards a request |
| ``listener`` | the HTTP and HTTPS servers |
| ``write_queue`` | writes in the background and repeats failed writes, for Gateway API too |
| ``statuses`` | writes the router's address into the Ingresses |
| ``router`` | the actor: watches the objects, and updates the table, the certificates and the statuses |
"""
