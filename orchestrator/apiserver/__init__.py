"""The API server: the only way to the store, for components by mailbox and for users by HTTPS.

Keeps no state that it cannot rebuild from the store. Imports ``api`` (the schema and the rules of kinds),
``apimachinery`` and the protocols of ``client`` and ``store``; never a controller, the scheduler, a kubelet or a proxy.

| in the order of a request | |
|---|---|
| ``http/``, ``frontend_messages`` | the HTTPS front end, which converts HTTP requests to messages |
| ``server``, ``worker_server`` | the actor, which creates and connects everything below; its form in a worker process |
| ``authentication/``, ``authorization/`` | who the caller is, and what the caller may do |
| ``flowcontrol/`` | how many requests run at once |
| ``resource_lookup``, ``call`` | the resource that a request names; the request together with its resource |
| ``writes/`` | the path from a request that changes an object to the store |
| ``objects``, ``managed_fields``, ``uids``, ``cause`` | request bodies, managed fields, UIDs, the cause of a change |
| ``admission/`` | the plugins that change or reject a write |
| ``handler_table``, ``reads/`` | the handlers of all other requests; get, list, watch and resource metrics |
| ``registry/`` | subresources, and kinds that need more than their rules |
| ``versions``, ``conversion/`` | conversion between API versions, without and with a webhook |
| ``keys``, ``storage`` | keys and requests of the store, the next package on the path |

Beside that path:

- Settings: ``config``, ``flags``, ``config_files``, ``reloading``.
- State: ``mirror`` (in-memory copies of the kinds that authorization and admission read), ``mirror_feed`` (its
  watches), ``listeners`` (its consumers), ``bootstrap/`` (the default objects), ``retention`` (expiry of Events),
  ``audit/`` (the audit log).
- Long computations: ``offloading`` (worker threads, and slices of long lists).
- Other servers: ``aggregation/`` (aggregated APIs), ``streaming/`` (logs, exec, port-forward, proxy), ``kubelets/``
  (the kubelets' HTTPS API), ``outbound`` and ``webhook_service`` (calls to external services).
- Formats: ``go_types`` (Go's type names in error messages), ``answer_types`` (parts of webhooks' answers).
"""
