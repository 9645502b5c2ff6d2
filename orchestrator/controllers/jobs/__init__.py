"""Controllers of pods that run to completion.

| controller | modules |
|---|---|
| Job | ``job``; ``{members,plan,accounting,backoff,policy,result,pod,indexes}`` (pure) |
| CronJob | ``cronjob``; ``cronjob_plan``, ``schedule`` (pure) |
| TTL after finished | ``ttl_after_finished`` |
"""
