/** What the buttons do: the requests that kubectl sends for the same command. */

import { ApiError, JSON_PATCH, MERGE, STRATEGIC, request } from "../api/http";
import { JOBS, type Kind, NODES, PODS, REPLICASETS, REVISIONS, pathOf } from "../api/kinds";
import type { ListOf, Obj } from "../api/types";

const MANAGER = "fieldManager=podium-ui";
const RESTARTED = "kubectl.kubernetes.io/restartedAt";
const REVISION = "deployment.kubernetes.io/revision";
const CAUSE = "kubernetes.io/change-cause";
const EVICTION_RETRY_MS = 1000;

/** `body` sets values and adds nothing, so that it can be sent twice. */
function patch(path: string, body: unknown, type: string): Promise<Obj> {
  return request<Obj>(`${path}?${MANAGER}`, { method: "PATCH", body, type, repeatable: true });
}

export function scale(kind: Kind, item: Obj, replicas: number): Promise<Obj> {
  return patch(`${pathOf(kind, item.metadata.namespace, item.metadata.name)}/scale`, { spec: { replicas } }, MERGE);
}

export function restart(kind: Kind, item: Obj): Promise<Obj> {
  const annotations = { [RESTARTED]: new Date().toISOString().replace(/\.\d+Z$/, "Z") };
  const body = { spec: { template: { metadata: { annotations } } } };
  return patch(pathOf(kind, item.metadata.namespace, item.metadata.name), body, STRATEGIC);
}

export function setPaused(kind: Kind, item: Obj, paused: boolean): Promise<Obj> {
  return patch(pathOf(kind, item.metadata.namespace, item.metadata.name), { spec: { paused: paused || null } }, MERGE);
}

/** Start a Job from the template of a CronJob, as `kubectl create job --from=cronjob/NAME` does. */
export function runCronJob(cronJob: Obj): Promise<Obj> {
  const { name, namespace, uid } = cronJob.metadata;
  const template = cronJob.spec.jobTemplate;
  const metadata = {
    generateName: `${name}-manual-`,
    labels: template.metadata?.labels,
    annotations: { "cronjob.kubernetes.io/instantiate": "manual", ...template.metadata?.annotations },
    ownerReferences: [{ apiVersion: "batch/v1", kind: "CronJob", name, uid, controller: true }],
  };
  const body = { apiVersion: "batch/v1", kind: "Job", metadata, spec: template.spec };
  return request<Obj>(`${pathOf(JOBS, namespace)}?${MANAGER}`, { method: "POST", body });
}

export async function remove(kind: Kind, item: Obj): Promise<void> {
  const body = { kind: "DeleteOptions", apiVersion: "v1", propagationPolicy: "Background", preconditions: { uid: item.metadata.uid } };
  try {
    await request(pathOf(kind, item.metadata.namespace, item.metadata.name), { method: "DELETE", body, repeatable: true });
  } catch (problem) {
    if (!(problem instanceof ApiError && problem.code === 404)) throw problem;
  }
}

export interface Revision {
  number: number;
  created?: string;
  cause: string;
  images: string[];
  current: boolean;
  /** Makes the workload's template that of this revision. */
  restore: () => Promise<Obj>;
}

function imagesOf(template: Obj["spec"]): string[] {
  return (template?.spec?.containers ?? []).map((one: { image?: string }) => one.image ?? "");
}

/** The revisions of a workload, newest first, from the objects that it owns. */
export function revisions(kind: Kind, item: Obj, owned: Obj[]): Revision[] {
  const path = pathOf(kind, item.metadata.namespace, item.metadata.name);
  const mine = owned.filter((one) => one.metadata.ownerReferences?.some((owner) => owner.uid === item.metadata.uid));
  const found = mine.map((one): Revision => {
    const shared = { created: one.metadata.creationTimestamp, cause: one.metadata.annotations?.[CAUSE] ?? "", current: false };
    if (kind.kind === "Deployment") {
      const template = structuredClone(one.spec.template);
      delete template.metadata?.labels?.["pod-template-hash"];
      const restore = () => patch(path, [{ op: "replace", path: "/spec/template", value: template }], JSON_PATCH);
      return { ...shared, number: Number(one.metadata.annotations?.[REVISION] ?? 0), images: imagesOf(template), restore };
    }
    const restore = () => patch(path, one["data"], STRATEGIC);
    return { ...shared, number: one["revision"] ?? 0, images: imagesOf(one["data"]?.spec?.template), restore };
  });
  found.sort((a, b) => b.number - a.number);
  const newest = found[0];
  if (newest) newest.current = true;
  return found;
}

/** Where the revisions of a workload are kept. */
export function revisionKind(kind: Kind): Kind {
  return kind.kind === "Deployment" ? REPLICASETS : REVISIONS;
}

export function cordon(node: string, unschedulable: boolean): Promise<Obj> {
  return patch(pathOf(NODES, "", node), { spec: { unschedulable: unschedulable || null } }, STRATEGIC);
}

/** Cordon a node and evict its pods, except those of DaemonSets. Waits for disruption budgets and for a lost connection. */
export async function drain(node: string, say: (text: string) => void, signal: AbortSignal): Promise<void> {
  await cordon(node, true);
  for (;;) {
    try {
      const progress = await evictAll(node, signal);
      if (!progress) return;
      say(progress);
    } catch (problem) {
      if (!(problem instanceof ApiError && problem.code === 0)) throw problem;
      say(problem.message);
    }
    await new Promise((resolve) => setTimeout(resolve, EVICTION_RETRY_MS));
    signal.throwIfAborted();
  }
}

/** Ask every pod of the node to leave, once. What the drain waits for; "" when no pod is left. */
async function evictAll(node: string, signal: AbortSignal): Promise<string> {
  const fields = encodeURIComponent(`spec.nodeName=${node}`);
  const { items } = await request<ListOf<Obj>>(`${pathOf(PODS)}?fieldSelector=${fields}`, { signal });
  const left = (items ?? []).filter(leaves);
  let waiting = "";
  for (const pod of left.filter((one) => !one.metadata.deletionTimestamp)) {
    waiting = (await evict(pod, signal)) || waiting;
  }
  return waiting || (left.length ? `waiting for ${left.length} ${left.length === 1 ? "pod" : "pods"} to end` : "");
}

function leaves(pod: Obj): boolean {
  const mirror = pod.metadata.annotations?.["kubernetes.io/config.mirror"] !== undefined;
  return !mirror && !pod.metadata.ownerReferences?.some((owner) => owner.controller && owner.kind === "DaemonSet");
}

/** "" once the eviction is accepted, else why the pod may not go yet. */
async function evict(pod: Obj, signal: AbortSignal): Promise<string> {
  const { name, namespace } = pod.metadata;
  const body = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace } };
  try {
    await request(`${pathOf(PODS, namespace, name)}/eviction`, { method: "POST", body, signal, repeatable: true });
    return "";
  } catch (problem) {
    if (problem instanceof ApiError && problem.code === 429) return `${namespace}/${name}: ${problem.message}`;
    if (problem instanceof ApiError && problem.code === 404) return "";
    throw problem;
  }
}
