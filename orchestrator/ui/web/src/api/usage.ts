/** What nodes and pods use now, from the metrics API. */

import { quantity } from "../model/text";
import { usePolled } from "./poll";
import type { Fields, ListOf, Meta, Obj } from "./types";

const USAGE_MS = 10_000;

export type Resource = "cpu" | "memory";

/** The sum over the entries of the metrics API for nodes or pods. */
export function sumUsage(metrics: Obj[], resource: Resource): number {
  return metrics.flatMap((entry): Fields[] => entry["containers"] ?? [entry]).reduce((sum, { usage }) => sum + quantity(usage?.[resource]), 0);
}

/** A function that gives an object's usage according to the metrics at `path`; undefined if it is not measured. */
export function useUsage(path: string): (meta: Meta, resource: Resource) => number | undefined {
  const formatKey = ({ namespace = "", name }: Meta) => `${namespace}/${name}`;
  const metrics = usePolled<ListOf<Obj>>(path, { intervalMs: USAGE_MS }).value?.items ?? [];
  const byKey = new Map(metrics.map((entry) => [formatKey(entry.metadata), entry]));
  return (meta, resource) => {
    const entry = byKey.get(formatKey(meta));
    return entry && sumUsage([entry], resource);
  };
}
