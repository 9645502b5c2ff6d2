"""A kopf operator that marks each Greeting as ready. This command measures its rate:

podium bench run jobs.yaml --nodes 1 --manifest definition.yaml --operator "kopf run -A --standalone greetings.py"
"""

from typing import Any

import kopf


@kopf.on.create("greetings.example.com")
async def greet_person(spec: kopf.Spec, patch: kopf.Patch, **_: Any) -> None:
    patch.status["message"] = f"Hello, {spec['person']}"
    patch.status["conditions"] = [{"type": "Ready", "status": "True"}]
