"""A web service that runs its users' jobs as pods and streams their logs: ``uvicorn job_service:app``."""

import uuid
from contextlib import asynccontextmanager

from fastapi import FastAPI, HTTPException
from fastapi.responses import JSONResponse, StreamingResponse
from pydantic import BaseModel

from podium import Cluster, StatusError, Unmet


@asynccontextmanager
async def lifespan(app: FastAPI):
    async with Cluster(runtime="docker") as app.state.cluster:
        yield


app = FastAPI(lifespan=lifespan)


class Job(BaseModel):
    image: str
    command: list[str]


@app.post("/jobs", status_code=201)
async def create_job(job: Job):
    name = f"job-{uuid.uuid4().hex[:12]}"
    limits = {"cpu": "500m", "memory": "256Mi"}  # A job waits until the machine has this much room.
    spec = {
        "containers": [{"name": "main", "image": job.image, "command": job.command, "resources": {"limits": limits}}],
        "restartPolicy": "Never",
        "activeDeadlineSeconds": 600,
        "automountServiceAccountToken": False,
    }
    await app.state.cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
    return {"name": name}


@app.get("/jobs/{name}/log")
async def stream_log(name: str):
    await wait_for_phase(name, "Running", "Succeeded", "Failed")
    lines = await app.state.cluster.logs(f"pod/{name}", follow=True)
    return StreamingResponse(lines, media_type="text/plain")


@app.get("/jobs/{name}/result")
async def read_result(name: str):
    pod = await wait_for_phase(name, "Succeeded", "Failed")
    return {"phase": pod.status.phase}


@app.delete("/jobs/{name}", status_code=204)
async def delete_job(name: str):
    await app.state.cluster.delete("pod", name)


async def wait_for_phase(name: str, *phases: str):
    cluster = app.state.cluster
    await cluster.get("pod", name)  # Raises 404 at once for an unknown job.
    try:
        return await cluster.wait(f"pod/{name}", lambda pod: pod.status.phase in phases)
    except Unmet:
        raise HTTPException(504, await cluster.why("pod", name) or "the job is still running") from None


@app.exception_handler(StatusError)
async def report_refusal(request, error: StatusError):
    return JSONResponse({"detail": error.message}, error.code)
