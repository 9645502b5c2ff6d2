"""API groups that other servers serve behind this one, registered by an APIService with a Service.

``HttpServer`` forwards their requests (``forwarding``) with the user's identity in headers, under the certificate of
the front proxy. ``ApiServer`` keeps the list of these APIs: it asks each server for its resources from time to time
(``checks``), which tells whether it is available, writes that into the APIService, and finds the address for a request
(``servers``).

| module | contents |
|---|---|
| ``definition`` | reads an APIService; the names and versions of an aggregated API |
| ``discovery``, ``documents`` | add aggregated APIs to the discovery documents. Pure |
| ``openapi`` | adds their types to ``/openapi/v2`` |
| ``front_proxy`` | the certificates by which such a server trusts this one. Pure |
| ``connections`` | TLS settings and headers of the requests to it |
| ``checks`` | one request to a server for its resources |
| ``servers`` | all aggregated APIs of an ``ApiServer`` |
| ``forwarding`` | forwards a request of ``HttpServer`` |
| ``reading`` | sends requests to aggregated APIs for components of the cluster |
"""
