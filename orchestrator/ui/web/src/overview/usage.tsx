/** The CPU and memory charts of a pod, a workload or a node. The metrics API has no history, so the page records it. */

import { useMemo } from "preact/hooks";
import { session } from "../api/http";
import { NODE_METRICS, POD_METRICS, pathOf } from "../api/kinds";
import { usePolled } from "../api/poll";
import type { Obj } from "../api/types";
import { type Resource, sumUsage } from "../api/usage";
import { sumResource } from "../model/pods";
import { buildFieldQuery, buildLabelQuery, getPodSelector } from "../model/selectors";
import { bytes, cores, quantity } from "../model/text";
import { Chart, type Threshold } from "../parts/chart";
import { Loading } from "../parts/common";
import { type Subject, usePods } from "../parts/pods";
import { Panel } from "./sections";

const POLL_MS = 5000;
const HISTORY_MS = 15 * 60_000;
const TITLE = "CPU and memory";

type Sample = Record<Resource | "time", number>;

/** The samples by the UID of their object. They outlive the screen, so a chart continues when the user returns. */
const histories = new Map<string, Sample[]>();
session.listen(() => histories.clear());

function recordSample(uid: string, metrics: Obj[]): Sample[] {
  const time = Date.now();
  for (const [key, samples] of histories) if (samples.at(-1)!.time < time - HISTORY_MS) histories.delete(key);
  const recent = (histories.get(uid) ?? []).filter((sample) => sample.time > time - HISTORY_MS);
  histories.set(uid, [...recent, { time, cpu: sumUsage(metrics, "cpu"), memory: sumUsage(metrics, "memory") }]);
  return histories.get(uid)!;
}

function buildMetricsPath({ kind, item }: Subject): string {
  const { namespace, name } = item.metadata;
  const selector = getPodSelector(kind.kind, item);
  const query = selector ? buildLabelQuery(selector) : buildFieldQuery(`metadata.name=${name}`);
  return `${pathOf(kind.kind === "Node" ? NODE_METRICS : POD_METRICS, namespace)}?${query.slice(1)}`;
}

function listThresholds({ kind, item }: Subject, pods: Obj[], resource: Resource): Threshold[] {
  const ceiling =
    kind.kind === "Node"
      ? { name: "allocatable", value: quantity(item.status?.allocatable?.[resource]) }
      : { name: "limit", value: sumResource(pods, "limits", resource) };
  return [{ name: "requested", value: sumResource(pods, "requests", resource) }, ceiling].filter(({ value }) => value > 0);
}

export function Usage(subject: Subject) {
  const { pods } = usePods(subject);
  const { value: metrics, error } = usePolled<{ items: Obj[] | null }>(buildMetricsPath(subject), { intervalMs: POLL_MS });
  const samples = useMemo(() => (metrics?.items?.length ? recordSample(subject.item.metadata.uid ?? "", metrics.items) : null), [metrics]);
  if (!samples) {
    return (
      <Panel title={TITLE} isWide>
        {error?.code === 403 && <p class="refusal">You do not have permission to read the resource usage from metrics.k8s.io.</p>}
        {error && error.code !== 403 && <p class="quiet">The resource usage is not available: {error.message}</p>}
        {metrics && <p class="quiet">There are no measurements. Only running pods and reachable nodes are measured.</p>}
        {!error && !metrics && <Loading />}
      </Panel>
    );
  }
  const listPoints = (resource: Resource) => samples.map((sample) => ({ time: sample.time, value: sample[resource] }));
  return (
    <div class="panels">
      <Chart title="CPU" points={listPoints("cpu")} thresholds={listThresholds(subject, pods, "cpu")} format={cores} />
      <Chart title="Memory" points={listPoints("memory")} thresholds={listThresholds(subject, pods, "memory")} format={bytes} />
    </div>
  );
}
