"""The client side of the API: typed requests over two transports, shared caches, work queues and leader election.

Controllers, scheduler, kubelet, proxy, DNS, the command line and programs that embed a cluster use it. It imports
``actors``, ``apimachinery``, the static definitions of ``api`` and the store's event frames, never the API server or a
component.

In reading order:

- ``target`` (the address of an object, and its URL path)
- ``protocol`` (requests and responses), ``errors``, ``kinds``, ``requests`` and ``splice`` (a request for each verb)
- ``transport`` (the interface), ``mailbox`` and ``https`` (its two implementations), ``watch_timeouts``
- ``kubeconfig/`` (finds the credentials), ``credentials`` (TLS context and headers), also used by the command line
- ``client`` (typed verbs), ``coalescer`` (sends the requests of one turn of the event loop together)
- ``view`` (one object), ``cache``, ``subscription``, ``messages``, ``reflector`` (list and watch), ``informer``
  (updates one cache), ``informers`` (one cache of each kind per process)
- ``definitions`` (CustomResourceDefinitions without their schemas), ``served_kinds`` (all built-in and custom kinds)
- ``workqueue``, ``recorder`` (Events), ``boundary`` (keeps a failure within one object), ``election``, ``metrics/``,
  ``refused_apply`` (an Event of controllers)
- ``reporters`` (the Events that end warnings)
- ``nodes/`` (the protocols between the API server and nodes)

The next package on the path of a request is ``controllers``.
"""
