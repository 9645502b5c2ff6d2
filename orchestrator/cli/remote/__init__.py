"""The client side of the verbs: finds the cluster, discovers its resources and sends blocking requests over HTTPS.

Called by ``cli/verb``. Kubeconfigs, credentials and ``StatusError`` are shared with ``client``; only the transport
differs. A verb sends few requests, one after the other, so it uses the standard library's HTTP client: importing
aiohttp takes longer than a whole ``podium get``. Only ``sockets`` (exec, port-forward) imports aiohttp.

In reading order: ``access`` (selects the kubeconfig), ``connection`` (sends a request), ``resource`` and ``discovery``
(served resources), ``session`` (the state of one run), ``arguments`` (parses ``deploy/web svc``), ``manifests``
(``-f``, ``-k``), ``selection`` (the objects that these arguments and the selectors choose), ``local_patch`` (for dry
runs), ``ownership`` (fields that kubectl has set), ``apply_preview`` (the dry run of their adoption), ``openapi`` (the
server's schemas), ``pods`` (finds a pod of a workload), ``watching``, ``durations`` (``5m``), ``point_in_time``
(``--at``), ``impersonation`` (``--as``), ``sockets``. Next on the path: ``orchestrator.apiserver``.
"""
