/** What a pod or a pod template needs and refers to. Pure. */

import type { Fields, Obj } from "../api/types";
import { quantity } from "./text";

/** The pod template of a workload. A pod is its own template. */
export function getTemplate(item: Obj): Fields {
  return item.spec?.jobTemplate?.spec?.template ?? item.spec?.template ?? item;
}

export function listContainers(spec: Fields | undefined): Fields[] {
  return [...(spec?.initContainers ?? []), ...(spec?.containers ?? []), ...(spec?.ephemeralContainers ?? [])];
}

export function isActive(pod: Obj): boolean {
  return !["Succeeded", "Failed"].includes(pod.status?.phase);
}

export interface Reference {
  kind: string;
  name: string;
}

function keepNamed(namesByKind: Record<string, (string | undefined)[]>): Reference[] {
  return Object.entries(namesByKind).flatMap(([kind, names]) => names.flatMap((name) => (name ? [{ kind, name }] : [])));
}

export function listVolumeReferences(volume: Fields): Reference[] {
  const sources: Fields[] = [volume, ...(volume.projected?.sources ?? [])];
  return keepNamed({
    ConfigMap: sources.map((source) => source.configMap?.name),
    Secret: [...sources.map((source) => source.secret?.secretName ?? source.secret?.name), volume.csi?.nodePublishSecretRef?.name],
    PersistentVolumeClaim: [volume.persistentVolumeClaim?.claimName],
  });
}

/** Whether a pod, or the pod template of a workload, refers to the object `name` of the kind `kindName`. */
export function refersTo(item: Obj, kindName: string, name: string): boolean {
  const spec: Fields = getTemplate(item).spec ?? {};
  const sources = listContainers(spec).flatMap((container): Fields[] => [
    ...(container.envFrom ?? []),
    ...(container.env ?? []).map((variable: Fields) => variable.valueFrom ?? {}),
  ]);
  const references = keepNamed({
    ConfigMap: sources.map((source) => (source.configMapRef ?? source.configMapKeyRef)?.name),
    Secret: [...sources.map((source) => source.secretRef ?? source.secretKeyRef), ...(spec.imagePullSecrets ?? [])].map((secret) => secret?.name),
    ServiceAccount: [spec.serviceAccountName ?? "default"],
  });
  references.push(...(spec.volumes ?? []).flatMap(listVolumeReferences));
  return references.some((reference) => reference.kind === kindName && reference.name === name);
}

/** The sum of the requests or limits of running pods. The sum of limits is 0 if any container has no limit. */
export function sumResource(pods: Obj[], bound: "requests" | "limits", resource: string): number {
  const amounts = pods.filter(isActive).flatMap(({ spec }) => {
    const sidecars = (spec.initContainers ?? []).filter((container: Fields) => container.restartPolicy === "Always");
    const holders: Fields[] = spec.resources?.[bound]?.[resource] ? [spec] : [...spec.containers, ...sidecars];
    return holders.map((holder) => quantity(holder.resources?.[bound]?.[resource]));
  });
  return bound === "limits" && amounts.includes(0) ? 0 : amounts.reduce((sum, amount) => sum + amount, 0);
}

/** What is lost for good when a pod is evicted; "" if nothing is. For these pods `podium drain` asks for a flag. */
export function describeEvictionLoss(pod: Obj): string {
  const losses = [
    !pod.metadata.ownerReferences?.some((owner) => owner.controller) && "no controller will replace it",
    pod.spec.volumes?.some((volume: Fields) => volume.emptyDir) && "its emptyDir data is lost",
  ];
  return isActive(pod) ? losses.filter(Boolean).join(", and ") : "";
}
