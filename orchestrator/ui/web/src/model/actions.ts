/** What the buttons do: the requests that kubectl sends for the same command. */

import { ApiError, JSON_PATCH, MERGE, STRATEGIC, request } from "../api/http";
import { isSameJson } from "../api/json";
import { CRONJOBS, JOBS, type Kind, NODES, REPLICASETS, REVISIONS, pathOf } from "../api/kinds";
import type { Obj } from "../api/types";

const MANAGER = "fieldManager=podium-ui";
const RESTARTED = "kubectl.kubernetes.io/restartedAt";
const REVISION = "deployment.kubernetes.io/revision";
const CAUSE = "kubernetes.io/change-cause";
/** The annotations of a Deployment that a rollback does not take from the ReplicaSet. */
const KEPT_ANNOTATIONS = [
  "kubectl.kubernetes.io/last-applied-configuration",
  "deprecated.deployment.rollback.to",
  ...["revision", "revision-history", "desired-replicas", "max-replicas"].map((name) => `deployment.kubernetes.io/${name}`),
];

/** `body` sets values and adds nothing, so that it can be sent twice. */
function patch(path: string, body: unknown, type: string): Promise<Obj> {
  return request<Obj>(`${path}?${MANAGER}`, { method: "PATCH", body, type, repeatable: true });
}

export function scale(kind: Kind, item: Obj, replicas: number): Promise<Obj> {
  return patch(`${pathOf(kind, item.metadata.namespace, item.metadata.name)}/scale`, { spec: { replicas } }, MERGE);
}

let lastStep: Promise<unknown> = Promise.resolve();

/** Add `step` to the stored number of replicas. Each step waits for the one before, so that all of them count. */
export function scaleBy(kind: Kind, item: Obj, step: number): Promise<unknown> {
  const run = async () => {
    const stored = await request<Obj>(pathOf(kind, item.metadata.namespace, item.metadata.name));
    return scale(kind, item, Math.max(0, stored.spec.replicas + step));
  };
  return (lastStep = lastStep.then(run, run));
}

export function restart(kind: Kind, item: Obj): Promise<Obj> {
  const now = new Date().toISOString();
  // The same value would restart nothing.
  const isSameSecond = item.spec.template.metadata?.annotations?.[RESTARTED]?.startsWith(now.slice(0, 19));
  const annotations = { [RESTARTED]: isSameSecond ? now : `${now.slice(0, 19)}Z` };
  const body = { spec: { template: { metadata: { annotations } } } };
  return patch(pathOf(kind, item.metadata.namespace, item.metadata.name), body, STRATEGIC);
}

export function setPaused(kind: Kind, item: Obj, paused: boolean): Promise<Obj> {
  return patch(pathOf(kind, item.metadata.namespace, item.metadata.name), { spec: { paused: paused || null } }, MERGE);
}

export function setSuspended({ metadata }: Obj, suspend: boolean): Promise<Obj> {
  return patch(pathOf(CRONJOBS, metadata.namespace, metadata.name), { spec: { suspend } }, MERGE);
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

/** The pod template that a ReplicaSet or a ControllerRevision has kept. */
function readTemplate(revision: Obj): Obj["spec"] {
  const { $patch: _, ...template } = structuredClone((revision["data"] ?? revision).spec?.template ?? {});
  delete template.metadata?.labels?.["pod-template-hash"];
  return template;
}

/** Fails if the template is no longer the one that the user saw. */
async function rollBack(kind: Kind, seen: Obj, revision: Obj): Promise<Obj> {
  const path = pathOf(kind, seen.metadata.namespace, seen.metadata.name);
  const item = await request<Obj>(path);
  if (item.metadata.uid !== seen.metadata.uid || !isSameJson(item.spec.template, seen.spec.template) || item.spec.paused) {
    throw new Error(`Somebody has changed ${item.metadata.name} meanwhile, so it was not rolled back. Check its revisions again.`);
  }
  const pick = ({ metadata }: Obj, isKept: boolean) => Object.entries(metadata.annotations ?? {}).filter(([key]) => KEPT_ANNOTATIONS.includes(key) === isKept);
  const annotations = Object.fromEntries([...pick(item, true), ...pick(revision, false)]);
  const body = [
    { op: "test", path: "/spec/template", value: item.spec.template },
    { op: "replace", path: "/spec/template", value: readTemplate(revision) },
    ...(kind.kind === "Deployment" ? [{ op: "add", path: "/metadata/annotations", value: annotations }] : []),
  ];
  return request<Obj>(`${path}?${MANAGER}`, { method: "PATCH", body, type: JSON_PATCH });
}

/** The revisions of a workload, newest first, from the objects that it controls. */
export function revisions(kind: Kind, item: Obj, owned: Obj[]): Revision[] {
  const mine = owned.filter((one) => one.metadata.ownerReferences?.some((owner) => owner.controller && owner.uid === item.metadata.uid));
  const found = mine.map(
    (one): Revision => ({
      number: one["revision"] ?? Number(one.metadata.annotations?.[REVISION] ?? 0),
      created: one.metadata.creationTimestamp,
      cause: one.metadata.annotations?.[CAUSE] ?? "",
      images: imagesOf(readTemplate(one)),
      current: false,
      restore: () => rollBack(kind, item, one),
    }),
  );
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
