"""The audit log: who sent which request, and with what result, as events of ``audit.k8s.io/v1``.

| in reading order | |
|---|---|
| ``settings``, ``stages`` | the settings of the log; the stages of a request that have an event |
| ``policy`` | which requests are recorded, and how much of them |
| ``event`` | one request and its events |
| ``audit`` | follows requests from their arrival to their response |
| ``log`` | writes the file in a thread, and rotates it |
| ``webhook`` | sends the events to a service, in batches |
| ``losses`` | counts and reports lost events |

A server without a policy has none of these objects.
"""
