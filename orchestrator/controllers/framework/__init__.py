"""The base classes and helpers from which controllers are built.

| module | contents |
|---|---|
| ``controller`` | ``Controller``, the class to subclass; performs the actions of a ``plan`` |
| ``actions`` | the actions that a ``plan`` may return |
| ``awaiting`` | runs an ``async def plan`` within its time limit |
| ``applying`` | performs ``Apply``, with ``managers`` (whose fields are whose) and ``unchanged`` (finds no-ops) |
| ``reporting`` | performs ``SetStatus`` and ``SetCondition`` |
| ``references`` | follows the objects that a reconciled object names or selects |
| ``creation`` | creates a user's controller with the arguments of its constructor |
| ``reconciler`` | the actor under it: queue of keys, workers, retries, writes |
| ``dormant`` | loads a built-in controller when the first object of its kinds appears |
| ``time_slice`` | measures the workers, and pauses them so that other components can run |
| ``pace`` | keeps the reconciles of a busy key apart |
| ``final_statuses`` | spares the reconcile after a workload's last status |
| ``status_pacer`` | merges status updates that follow each other closely |
| ``outcome`` | what a reconcile returns: done, requeue, retry |
| ``freshness`` | delays a key until the caches contain its own writes |
| ``scopes`` | limits the caches of a controller to a namespace and to labels |
| ``keys`` | which keys a change triggers |
| ``ownership`` | owner references, adoption and release |
| ``dependents`` | keeps a summary of each workload's pods or Jobs up to date |
| ``sorted_sets`` | the collections of which such summaries consist |
| ``adoption`` | writes the adoptions and releases of a workload |
| ``slow_start`` | creates pods in growing batches |
| ``pods`` | information about pods |
| ``standalone`` | runs controllers in a process without the daemon, and finds installed ones |
"""
