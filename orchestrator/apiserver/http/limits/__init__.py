"""What one user may hold in the HTTP server. The limits of connections are in ``orchestrator.http.limits``.

| module, in reading order | contents |
|---|---|
| ``turns`` | lets a user's requests take turns at work that needs much memory |
| ``bodies`` | authorizes a request before its body is read, and reads the body within limits |
| ``slow_readers`` | limits the responses and watch events that wait for slow or stalled clients |
| ``list_memory`` | admits large lists in turn, and lets them share their bytes while they are sent |
| ``watch_credit`` | lets a watch that has fallen behind catch up with one frame at a time |
"""
