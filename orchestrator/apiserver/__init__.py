"""The API server: the only way to the store, for components by mailbox and for users by HTTPS.

Keeps no state that it cannot rebuild from the store. Imports ``api`` (the schema and the rules of kinds),
``apimachinery``, ``client.protocol`` and ``store.protocol``; never a controller, the scheduler, a kubelet or a proxy.

| in the order of a request | |
|---|---|
| ``http`` | the HTTPS front end: bytes become requests |
| ``server`` | the actor; the place where everything below is put together |
| ``authn``, ``request_authenticator``, ``authorizer``, ``rbac`` | who the caller is, and what the caller may do |
| ``authentication``, ``authorization`` | issuers of tokens and webhooks, where they are configured |
| ``nodes`` | the same for kubelets that connect over HTTPS |
| ``flowcontrol``, ``fairness`` | how many requests run at once: of callers over HTTPS, and of components |
| ``writes`` | from a request that changes something to the log |
| ``admission`` | the plugins that change or refuse what is written |
| ``reads`` | get, list, watch, metrics |
| ``special`` | subresources, and kinds that need more than rules |
| ``storage`` | requests to the store, the next package on the way |

Beside it: ``config`` (the settings), ``flags`` (how users name some of them), ``audit`` (the audit log), ``mirror``
(decoded copies of the kinds that decide about requests), ``bootstrap`` (the first objects), ``endpoint_reconciler``
(the addresses of the API's own Service), ``tokens``, ``certs``, ``streaming`` (logs, exec, port-forward).
"""
