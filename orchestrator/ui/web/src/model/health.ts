/** The state of an object in one word, and what is wrong with it. Pure. */

import type { Condition, Obj } from "../api/types";

export type Level = "good" | "busy" | "bad" | "idle";

export interface Health {
  level: Level;
  /** One or two words for a badge. */
  word: string;
  /** The server's own explanation, if it has one. */
  message?: string;
}

const GOOD: Health = { level: "good", word: "Ready" };

function condition(item: Obj, type: string): Condition | undefined {
  return ((item.status?.conditions ?? []) as Condition[]).find((one) => one.type === type);
}

export function replicasOf(item: Obj): { ready: number; wanted: number } {
  const status = item.status ?? {};
  if (item.status && "desiredNumberScheduled" in status) {
    return { ready: status.numberReady ?? 0, wanted: status.desiredNumberScheduled ?? 0 };
  }
  return { ready: status.readyReplicas ?? 0, wanted: item.spec?.replicas ?? 1 };
}

/** Deployments, StatefulSets, ReplicaSets and DaemonSets. */
export function workloadHealth(item: Obj): Health {
  if (item.metadata.deletionTimestamp) return { level: "busy", word: "Deleting" };
  const { ready, wanted } = replicasOf(item);
  const failed = condition(item, "ReplicaFailure");
  if (failed?.status === "True") return { level: "bad", word: "Failing", message: failed.message };
  const progressing = condition(item, "Progressing");
  if (progressing?.reason === "ProgressDeadlineExceeded") return { level: "bad", word: "Stuck", message: progressing.message };
  if ((item.status?.observedGeneration ?? 0) < (item.metadata.generation ?? 0)) return { level: "busy", word: "Updating" };
  const updated = item.status?.updatedReplicas ?? item.status?.updatedNumberScheduled;
  if (item.spec?.paused) return { level: "idle", word: "Paused" };
  if (ready < wanted) return { level: ready ? "busy" : "bad", word: `${ready} of ${wanted}` };
  if (updated !== undefined && updated < wanted && item.spec?.updateStrategy?.type !== "OnDelete") return { level: "busy", word: "Updating" };
  return wanted ? GOOD : { level: "idle", word: "Scaled to 0" };
}

export function jobHealth(item: Obj): Health {
  const failed = condition(item, "Failed");
  if (failed?.status === "True") return { level: "bad", word: "Failed", message: failed.message };
  if (condition(item, "Complete")?.status === "True") return { level: "good", word: "Complete" };
  if (item.spec?.suspend) return { level: "idle", word: "Suspended" };
  return { level: "busy", word: "Running" };
}

interface Waiting {
  reason?: string;
  message?: string;
}

/** Reasons of waiting containers that need no attention yet. */
const STARTING = new Set(["ContainerCreating", "PodInitializing"]);

export function podHealth(item: Obj): Health {
  const status = item.status ?? {};
  if (item.metadata.deletionTimestamp) return { level: "busy", word: "Terminating" };
  if (status.phase === "Succeeded") return { level: "good", word: "Completed" };
  if (status.phase === "Failed") return { level: "bad", word: status.reason ?? "Failed", message: status.message };
  const containers = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])];
  for (const container of containers) {
    const waiting = container.state?.waiting as Waiting | undefined;
    if (waiting?.reason && !STARTING.has(waiting.reason)) {
      return { level: "bad", word: waiting.reason, message: waiting.message };
    }
  }
  const scheduled = condition(item, "PodScheduled");
  if (scheduled?.status === "False") return { level: "bad", word: scheduled.reason ?? "Pending", message: scheduled.message };
  if (condition(item, "Ready")?.status === "True") return GOOD;
  return { level: "busy", word: status.phase === "Running" ? "Not ready" : "Starting", message: condition(item, "Ready")?.message };
}

/** The health that the Status column of `kubectl get pods` stands for. */
export function assessPodStatus(word: string, isReady: boolean): Health {
  if (word === "Completed" || (word === "Running" && isReady)) return { level: "good", word };
  const isPassing = STARTING.has(word) || /^(Running|Pending|Terminating|SchedulingGated|NotReady|Init:\d+\/\d+)$/.test(word);
  return { level: isPassing ? "busy" : "bad", word };
}

export function nodeHealth(item: Obj): Health {
  const ready = condition(item, "Ready");
  if (ready?.status !== "True") return { level: "bad", word: "Not ready", message: ready?.message };
  for (const type of ["MemoryPressure", "DiskPressure", "PIDPressure"]) {
    const pressure = condition(item, type);
    if (pressure?.status === "True") return { level: "bad", word: type, message: pressure.message };
  }
  return item.spec?.unschedulable ? { level: "idle", word: "Cordoned" } : GOOD;
}

export function claimHealth(item: Obj): Health {
  const phase = item.status?.phase ?? "Pending";
  return phase === "Bound" ? { level: "good", word: phase } : { level: phase === "Lost" ? "bad" : "busy", word: phase };
}

export function healthOf(kind: string, item: Obj): Health | null {
  switch (kind) {
    case "Deployment":
    case "StatefulSet":
    case "DaemonSet":
    case "ReplicaSet":
    case "ReplicationController":
      return workloadHealth(item);
    case "Job":
      return jobHealth(item);
    case "Pod":
      return podHealth(item);
    case "Node":
      return nodeHealth(item);
    case "PersistentVolumeClaim":
      return claimHealth(item);
    default:
      return item.metadata.deletionTimestamp ? { level: "busy", word: "Deleting" } : null;
  }
}
