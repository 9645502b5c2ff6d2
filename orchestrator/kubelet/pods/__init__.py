"""The life cycle of one pod: observe its state, plan the next actions, execute them.

In reading order:

- ``pod`` (a typed view of the object), ``qos``, ``observed`` (what runs), ``state`` (all that the kubelet knows of a
  pod), ``archive`` (what has run, on the node's disk), ``pruned`` (containers that the runtime no longer has),
  ``resuming`` (simulated containers that go on in another process)
- ``worker`` (the loop), ``task_worker`` (the loop in a task for each pod), ``wake_queue`` (when the loop runs next),
  ``clock_shift`` (follows jumps of the clock)
- ``plan``, ``termination_plan``, ``restart``, ``backoff``, ``retries`` (pure: decide what to do), ``action``
- ``executor``, ``stopper`` (signals), ``hook`` (lifecycle hooks), ``events``
- ``boundary`` (keeps an exception within its pod), ``unreadable``, ``teardown`` (ends a suspended pod)
- ``vacating`` (stops the pods of a claim that is being restored)
- ``resize`` (pure), ``resizer`` (in-place resize)
"""
