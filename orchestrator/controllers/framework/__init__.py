"""What controllers are built from, and the controllers that serve all kinds.

| module | contents |
|---|---|
| ``controller`` | ``Controller``, the class to subclass; performs the actions of a ``plan`` |
| ``actions`` | the actions that a ``plan`` may return |
| ``reconciler`` | the actor under it: queue of keys, workers, retries, writes |
| ``outcome`` | what a reconcile returns: done, requeue, retry |
| ``freshness`` | delays a key until the caches contain its own writes |
| ``keys`` | which keys a change triggers |
| ``ownership`` | owner references, adoption and release |
| ``pods`` | information about pods |
| ``standalone`` | runs controllers in a process without the daemon, and finds installed ones |
| ``garbage`` | controller: deletes objects whose owners are gone |
| ``crd`` | controller: establishes CustomResourceDefinitions and deletes their objects |
| ``storage_migration`` | controller: stores all objects of a resource in its storage version |
| ``api_services`` | controller: keeps an APIService for each group version that is served |
| ``policy_types`` | controller: checks the expressions of admission policies against the types of the objects |
"""
