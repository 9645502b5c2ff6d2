/** The overviews of pods, of the workloads that create them, and of autoscalers and disruption budgets. */

import cronstrue from "cronstrue";
import { useFeed } from "../api/feed";
import { AUTOSCALERS, BUDGETS, JOBS, NETWORKPOLICIES, REPLICASETS, SERVICES, pathOf } from "../api/kinds";
import type { Fields, Obj } from "../api/types";
import { jobHealth } from "../model/health";
import { getTemplate } from "../model/pods";
import { getPodSelector, matchesLabels } from "../model/selectors";
import { formatDuration } from "../model/text";
import { Age, Badge, Loading, Refusal } from "../parts/common";
import { Grid, type GridColumn } from "../parts/grid";
import type { Subject } from "../parts/pods";
import { renderChips, renderLink, renderList, renderPairs, renderReference, renderSelector, renderTime } from "../parts/values";
import { Autoscaler, Replicas, describeMetrics } from "../parts/workload";
import { Containers, Volumes } from "./containers";
import { MAX_ROWS, type Overviews, Panel, Pods, type Relation, defineFields, defineRelations, defineTable, isOwnedBy } from "./sections";
import { Usage } from "./usage";

const SELECTING: Relation[] = Object.entries({ Services: SERVICES, "Network policies": NETWORKPOLICIES, "Disruption budgets": BUDGETS }).map(([label, kind]) => ({
  label,
  kind,
  matches: (candidate, item) => matchesLabels(getPodSelector(kind.kind, candidate), getTemplate(item).metadata?.labels),
}));
const SCALING: Relation = {
  label: "Autoscalers",
  kind: AUTOSCALERS,
  matches: ({ spec }, item, kind) => spec.scaleTargetRef.kind === kind.kind && spec.scaleTargetRef.name === item.metadata.name,
};
const NOT_SELECTED = "No Service, network policy or disruption budget applies.";
const Related = defineRelations("Related objects", [...SELECTING, SCALING], NOT_SELECTED);

function readPodSettings(item: Obj) {
  const { spec } = getTemplate(item);
  return {
    "Service account": renderLink("ServiceAccount", spec?.serviceAccountName ?? "default", item.metadata.namespace),
    "Priority class": renderLink("PriorityClass", spec?.priorityClassName),
    "Node selector": renderPairs(spec?.nodeSelector),
    "Pull secrets": renderList(spec?.imagePullSecrets?.map(({ name }: Fields) => renderLink("Secret", name, item.metadata.namespace))),
  };
}

function describeStrategy(strategy: Fields | undefined): string | undefined {
  const settings = Object.entries(strategy?.rollingUpdate ?? {}).map(([name, value]) => `${name} ${value}`);
  return strategy && [strategy.type, ...settings].join(", ");
}

const Settings = defineFields("Settings", (item, kind) => ({
  Selector: renderSelector(getPodSelector(kind.kind, item)),
  Updates: describeStrategy(item.spec.strategy ?? item.spec.updateStrategy),
  Service: renderLink("Service", item.spec.serviceName, item.metadata.namespace),
  "Pod management": item.spec.podManagementPolicy,
  ...readPodSettings(item),
}));

function Scale(subject: Subject) {
  return (
    <div class="panels">
      <Replicas {...subject} />
      <Autoscaler {...subject} />
    </div>
  );
}

function describeSchedule(schedule: string): string {
  try {
    return cronstrue.toString(schedule, { use24HourTimeFormat: true });
  } catch {
    return ""; // Kubernetes accepts schedules that the library does not know, such as "@every 5m".
  }
}

function formatJobDuration({ status }: Obj): string | undefined {
  const end = status?.completionTime ?? status?.conditions?.find((condition: Fields) => condition.type === "Failed")?.lastTransitionTime;
  return status?.startTime && end && formatDuration((Date.parse(end) - Date.parse(status.startTime)) / 1000);
}

const JOB_COLUMNS: GridColumn<Obj>[] = [
  { title: "Name", cell: ({ metadata }) => renderLink("Job", metadata.name, metadata.namespace) },
  { title: "State", cell: (job) => <Badge health={jobHealth(job)} /> },
  { title: "Duration", wide: true, cell: formatJobDuration },
  { title: "Age", number: true, cell: ({ metadata }) => <Age since={metadata.creationTimestamp} /> },
];

function Jobs({ item }: Subject) {
  const feed = useFeed(pathOf(JOBS, item.metadata.namespace))!;
  const jobs = feed.items.filter((job) => isOwnedBy(job, item));
  jobs.sort((a, b) => b.metadata.creationTimestamp!.localeCompare(a.metadata.creationTimestamp!));
  const table = <Grid label="Jobs" items={jobs} limit={MAX_ROWS} columns={JOB_COLUMNS} keyOf={(job) => job.metadata.name} empty="This CronJob has no Jobs." />;
  return (
    <Panel title="Jobs" isWide>
      {feed.state === "refused" ? <Refusal feeds={[feed]} /> : feed.waiting ? <Loading /> : table}
    </Panel>
  );
}

const ClaimTemplates = defineTable("Volume claims", ({ metadata, spec }) =>
  spec.volumeClaimTemplates?.map((template: Obj) => {
    const ordinals = Array.from({ length: spec.replicas ?? 1 }, (_, index) => index + (spec.ordinals?.start ?? 0));
    const names = ordinals.map((ordinal) => `${template.metadata.name}-${metadata.name}-${ordinal}`);
    return { Template: template.metadata.name, Claims: renderList(names.map((name) => renderLink("PersistentVolumeClaim", name, metadata.namespace))) };
  }),
);

const REPLICATED = [Scale, Usage, Pods, Settings, Related, Containers, Volumes];

export const WORKLOAD_OVERVIEWS: Overviews = {
  Pod: [
    Usage,
    defineFields("Pod", (item) => ({
      Phase: item.status?.phase,
      Node: renderLink("Node", item.spec.nodeName),
      Addresses: renderChips(item.status?.podIPs?.map(({ ip }: Fields) => ip)),
      Started: renderTime(item.status?.startTime),
      "QoS class": item.status?.qosClass,
      "Restart policy": item.spec.restartPolicy,
      ...readPodSettings(item),
    })),
    defineRelations("Related objects", SELECTING, NOT_SELECTED),
    Containers,
    Volumes,
  ],
  Deployment: [
    Scale,
    Usage,
    Pods,
    Settings,
    defineRelations("Related objects", [{ label: "ReplicaSets", kind: REPLICASETS, matches: isOwnedBy }, ...SELECTING, SCALING], NOT_SELECTED),
    Containers,
    Volumes,
  ],
  StatefulSet: [...REPLICATED, ClaimTemplates],
  DaemonSet: REPLICATED,
  ReplicaSet: REPLICATED,
  ReplicationController: REPLICATED,
  Job: [
    defineFields("Progress", (job) => ({
      Succeeded: `${job.status?.succeeded ?? 0} of ${job.spec.completions ?? 1}`,
      Running: job.status?.active,
      Failed: job.status?.failed,
      Started: renderTime(job.status?.startTime),
      Completed: renderTime(job.status?.completionTime),
      Duration: formatJobDuration(job),
    })),
    defineFields("Settings", (job) => ({
      Parallelism: job.spec.parallelism,
      "Completion mode": job.spec.completionMode,
      "Backoff limit": job.spec.backoffLimit,
      Deadline: formatDuration(job.spec.activeDeadlineSeconds),
      "Deleted after": formatDuration(job.spec.ttlSecondsAfterFinished),
      ...readPodSettings(job),
    })),
    Usage,
    Pods,
    Containers,
    Volumes,
  ],
  CronJob: [
    defineFields("Schedule", ({ spec, status }) => ({
      Schedule: (
        <>
          <code class="pair">{spec.schedule}</code> {describeSchedule(spec.schedule)}
        </>
      ),
      "Time zone": spec.timeZone,
      Suspended: spec.suspend ? "Yes" : "No",
      "Last scheduled": renderTime(status?.lastScheduleTime) ?? "Never",
      "Last success": renderTime(status?.lastSuccessfulTime),
    })),
    defineFields("Settings", (item) => ({
      Concurrency: item.spec.concurrencyPolicy,
      "Starting deadline": formatDuration(item.spec.startingDeadlineSeconds),
      "Jobs kept": `${item.spec.successfulJobsHistoryLimit} successful, ${item.spec.failedJobsHistoryLimit} failed`,
      ...readPodSettings(item),
    })),
    Jobs,
    Containers,
    Volumes,
  ],
  HorizontalPodAutoscaler: [
    defineFields("Scaling", ({ metadata, spec, status }) => ({
      Target: renderReference(spec.scaleTargetRef, metadata.namespace),
      Range: `${spec.minReplicas ?? 1} to ${spec.maxReplicas} replicas`,
      "Current replicas": status?.currentReplicas,
      "Desired replicas": status?.desiredReplicas,
      "Last scaled": renderTime(status?.lastScaleTime),
    })),
    defineTable("Metrics", (item) => describeMetrics(item).map(({ name, current, target }) => ({ Metric: name, Current: current, Target: target }))),
  ],
  PodDisruptionBudget: [
    defineFields("Budget", ({ spec, status }) => ({
      Selector: renderSelector(spec.selector),
      "Minimum available": spec.minAvailable,
      "Maximum unavailable": spec.maxUnavailable,
      "Healthy pods": status && `${status.currentHealthy}, of which ${status.desiredHealthy} must stay`,
      "Allowed disruptions": status?.disruptionsAllowed,
    })),
    Pods,
  ],
};
