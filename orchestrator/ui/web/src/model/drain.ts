/** Drains nodes as `podium drain --ignore-daemonsets` does. A drain belongs to the tab, so it goes on while the user opens other screens. */

import { ApiError, isTransient, request, session } from "../api/http";
import { NODES, PODS, pathOf } from "../api/kinds";
import { Store, useStore } from "../api/store";
import type { ListOf, Obj } from "../api/types";
import { cordon } from "./actions";
import { describeEvictionLoss, isActive } from "./pods";
import { buildFieldQuery, buildNameQuery } from "./selectors";
import { plural } from "./text";

const RETRY_MS = 1000;
const UNCORDONED = "The drain has ended, because the node was uncordoned.";

export interface Drain {
  node: string;
  progress: string;
  /** Absent once the drain has ended. */
  work?: AbortController;
}

const drains = new Store<Drain[]>([]);

export const useDrains = () => useStore(drains);
export const listRunningDrains = (all = drains.value) => all.filter(({ work }) => work);
export const namePod = ({ metadata }: Obj) => `${metadata.namespace}/${metadata.name}`;

addEventListener("beforeunload", (event) => listRunningDrains().length > 0 && event.preventDefault());
session.listen(() => drains.value.forEach(({ work }) => work?.abort("The drain has ended with the session that began it; the node stays cordoned.")));

export function dismissDrain(node: string): void {
  drains.set(drains.value.filter((drain) => drain.node !== node));
}

/** The pods that a drain evicts: all except mirror pods and the running pods of DaemonSets. */
export async function listEvictable(node: string): Promise<Obj[]> {
  const { items } = await request<ListOf<Obj>>(`${pathOf(PODS)}?${buildFieldQuery(`spec.nodeName=${node}`)}`);
  return (items ?? []).filter((pod) => {
    const isMirror = pod.metadata.annotations?.["kubernetes.io/config.mirror"] !== undefined;
    return !isMirror && !(isActive(pod) && pod.metadata.ownerReferences?.some((owner) => owner.controller && owner.kind === "DaemonSet"));
  });
}

export function uncordon(node: string): Promise<Obj> {
  drains.value.find((drain) => drain.node === node)?.work?.abort(UNCORDONED);
  return cordon(node, false);
}

/** Cordon a node and evict its pods. Of the pods whose eviction loses something, only those in `accepted` may go. */
export async function startDrain(node: string, accepted: Obj[]): Promise<void> {
  const work = new AbortController();
  const report = (progress: string, running?: AbortController) =>
    drains.set([...drains.value.filter((drain) => drain.node !== node), { node, progress, work: running }].sort((a, b) => a.node.localeCompare(b.node)));
  report("Evicting its pods.", work);
  try {
    await cordon(node, true);
    const pods = await listEvictable(node);
    const unasked = pods.filter((pod) => describeEvictionLoss(pod) && !accepted.some(({ metadata }) => metadata.uid === pod.metadata.uid));
    if (unasked.length) throw new Error(`The node is cordoned but not drained, because ${unasked.map(namePod).join(", ")} arrived meanwhile. Choose Drain again.`);
    await evictAll(node, new Set(pods.map((pod) => pod.metadata.uid)), (progress) => report(progress, work), work.signal);
    report("No pod is left that could leave.");
  } catch (problem) {
    report(work.signal.aborted ? String(work.signal.reason) : (problem as Error).message);
  }
}

/** Evict the pods with these UIDs, and no later ones. Waits for disruption budgets and for a lost connection. */
async function evictAll(node: string, uids: Set<string | undefined>, say: (progress: string) => void, signal: AbortSignal): Promise<void> {
  for (;;) {
    signal.throwIfAborted();
    try {
      const left = (await listEvictable(node)).filter((pod) => uids.has(pod.metadata.uid));
      if (!left.length) return;
      const { items } = await request<ListOf<Obj>>(`${pathOf(NODES)}?${buildNameQuery(node)}`, { signal });
      if (!items?.[0]?.spec?.unschedulable) throw new Error(UNCORDONED);
      let refusal = "";
      for (const pod of left.filter(({ metadata }) => !metadata.deletionTimestamp)) refusal = (await evict(pod, signal)) || refusal;
      say(refusal || `Waiting for ${plural(left.length, "pod")} to end.`);
    } catch (problem) {
      if (!isTransient(problem)) throw problem;
      say((problem as ApiError).message);
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/** "" once the eviction is accepted or the pod is gone, else why the pod may not go yet. */
async function evict(pod: Obj, signal: AbortSignal): Promise<string> {
  const { name, namespace, uid } = pod.metadata;
  const body = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace }, deleteOptions: { preconditions: { uid } } };
  try {
    await request(`${pathOf(PODS, namespace, name)}/eviction`, { method: "POST", body, signal, repeatable: true });
    return "";
  } catch (problem) {
    if (!(problem instanceof ApiError)) throw problem;
    if (problem.code === 404 || problem.code === 409) return "";
    if (problem.code === 429 || problem.code >= 500) return `${namePod(pod)}: ${problem.message}`;
    throw problem;
  }
}
