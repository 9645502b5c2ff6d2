/** What is lost with a deleted object. Pure. */

import type { Obj } from "../api/types";
import { describeEvictionLoss } from "./pods";

const PODS = "Its pods are deleted too.";

const CONSEQUENCES: Record<string, (item: Obj) => string> = {
  Namespace: () => "Every object in it is deleted too, including its claims. So is the data of their volumes, unless the reclaim policy is Retain.",
  CustomResourceDefinition: ({ spec }) => `Every ${spec.names.kind} in the cluster is deleted too.`,
  Deployment: () => "Its pods and its revisions are deleted too.",
  DaemonSet: () => PODS,
  ReplicaSet: () => PODS,
  ReplicationController: () => PODS,
  StatefulSet: ({ spec }) =>
    spec.persistentVolumeClaimRetentionPolicy?.whenDeleted === "Delete"
      ? "Its pods and their claims are deleted too. So is the data of their volumes, unless the reclaim policy is Retain."
      : `${PODS} Their claims stay.`,
  Job: () => "Its pods and their logs are deleted too.",
  CronJob: () => "Its Jobs, their pods and their logs are deleted too.",
  Node: () => "The pods on it are deleted too, without regard to their disruption budgets.",
  Service: () => "Its addresses and node ports are released.",
  PersistentVolumeClaim: () => "Its volume and the data are deleted too, unless the volume's reclaim policy is Retain.",
  PersistentVolume: ({ spec }) => (spec.persistentVolumeReclaimPolicy === "Retain" ? "Its data stays in the storage." : "Its data can be deleted too."),
  Pod: (pod) => ["Its logs are deleted too", describeEvictionLoss(pod)].filter(Boolean).join("; ") + ".",
};

/** `kindName` is "" for a custom kind. */
export function describeDeletion(kindName: string, item: Obj): string {
  return CONSEQUENCES[kindName]?.(item) ?? "Any objects that it owns are deleted too.";
}
