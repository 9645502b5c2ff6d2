/** What is broken, with the reason of each; and the cluster in figures. */

import { useBackends } from "../api/backends";
import { type Feed, useFeed, useObjects } from "../api/feed";
import { CLAIMS, DAEMONSETS, DEPLOYMENTS, EVENTS, INGRESSES, JOBS, type Kind, NODES, NODE_METRICS, PODS, SERVICES, STATEFULSETS, pathOf } from "../api/kinds";
import { usePolled } from "../api/poll";
import type { ListOf, Obj } from "../api/types";
import { type Resource, useUsage } from "../api/usage";
import { useWhy } from "../api/why";
import { type Health, healthOf } from "../model/health";
import { assessIngress, assessService } from "../model/network";
import { buildFieldQuery } from "../model/selectors";
import { count, quantity } from "../model/text";
import { Age, Badge, Link, Loading, Refusal } from "../parts/common";
import { getLastSeen } from "../parts/events";
import { listAddress, objectAddress, screen, usePlace } from "../router";

const SHOWN = 50;
/** How many pods that Events name are watched at most. Each needs a connection. */
const MAX_WATCHED_PODS = 50;
const COUNT_MS = 3000;
const WORKLOADS = [DEPLOYMENTS, STATEFULSETS, DAEMONSETS, JOBS];

interface Trouble {
  kind: Kind;
  item: Obj;
  health: Health;
}

function troubles(kind: Kind, feed: Pick<Feed, "items"> | null, assess = (item: Obj) => healthOf(kind.kind, item)): Trouble[] {
  const found: Trouble[] = [];
  for (const item of feed?.items ?? []) {
    const health = assess(item);
    if (health?.level === "bad" || (health?.level === "busy" && kind.kind !== "Job")) found.push({ kind, item, health });
  }
  return found;
}

/** Pods whose owner is shown already are left out. */
function withoutOwned(pods: Trouble[], owners: Trouble[]): Trouble[] {
  if (!owners.length) return pods;
  const names = new Set(owners.map(({ item }) => `${item.metadata.namespace}/${item.metadata.name}`));
  const shown = (owner: string) => names.has(owner) || names.has(owner.slice(0, owner.lastIndexOf("-"))); // of a ReplicaSet
  return pods.filter(({ item }) => !item.metadata.ownerReferences?.some((owner) => shown(`${item.metadata.namespace}/${owner.name}`)));
}

/**
 * The paths of the pods that the Events name, newest Event first.
 *
 * Pods that are named after a workload in `owners` come last, so that a large failing workload hides no other pod.
 */
function listWarnedPodPaths(events: Obj[], owners: Trouble[]): string[] {
  const ownerNames = new Set(owners.map(({ item }) => `${item.metadata.namespace}/${item.metadata.name}`));
  const warnings = events.map((event) => {
    const { namespace, name } = event["involvedObject"];
    const prefixes = [/-[^-]*$/, /(-[^-]*){2}$/].map((suffix) => `${namespace}/${name}`.replace(suffix, ""));
    return { path: pathOf(PODS, namespace, name), isValid: namespace && name, isOwned: prefixes.some((prefix) => ownerNames.has(prefix)), time: Date.parse(getLastSeen(event)) };
  });
  warnings.sort((a, b) => Number(a.isOwned) - Number(b.isOwned) || b.time - a.time);
  return [...new Set(warnings.filter(({ isValid }) => isValid).map(({ path }) => path))];
}

/**
 * The running pods with a recent BackOff warning. A crash-looping pod has the phase Running, and no field selector tells
 * it from a healthy pod, so the kubelet's Events select the pods to watch.
 */
function useBackedOffPods(namespace: string, owners: Trouble[]): { items: Obj[]; events: Feed | null } {
  const events = useFeed(pathOf(EVENTS, namespace), buildFieldQuery("involvedObject.kind=Pod,reason=BackOff,type=Warning"));
  const pods = useObjects(listWarnedPodPaths(events?.items ?? [], owners).slice(0, MAX_WATCHED_PODS));
  const items = pods.filter((pod) => pod.status?.phase === "Running");
  return { items: items.sort((a, b) => a.metadata.name.localeCompare(b.metadata.name)), events };
}

export function Now() {
  const { query } = usePlace();
  const namespace = query.get("ns") ?? "";
  const workloads = WORKLOADS.map((kind) => ({ kind, feed: useFeed(pathOf(kind, namespace)) }));
  const nodes = useFeed(pathOf(NODES));
  const unsettled = useFeed(pathOf(PODS, namespace), `&fieldSelector=${encodeURIComponent("status.phase!=Running,status.phase!=Succeeded")}`);
  const claims = useFeed(pathOf(CLAIMS, namespace));
  const ingresses = useFeed(pathOf(INGRESSES, namespace));
  const { backends, services, slices } = useBackends(namespace);
  const pods = useCount(pathOf(PODS, namespace));
  const { value: status, error: statusError } = usePolled<Status>("/podium/v1/status", { intervalMs: COUNT_MS });
  const degradations = statusError && statusError.code >= 500 ? [{ problem: statusError.message, remedy: "run `podium doctor` on the server" }] : (status?.degradations ?? []);

  const broken = workloads.flatMap(({ kind, feed }) => troubles(kind, feed));
  const backedOff = useBackedOffPods(namespace, broken);
  // The two watches of a pod may disagree about its phase for a moment.
  const suspectPods = new Map([...(unsettled?.items ?? []), ...backedOff.items].map((pod) => [pod.metadata.uid, pod]));
  const all = [
    ...troubles(NODES, nodes),
    ...broken,
    ...withoutOwned(troubles(PODS, { items: [...suspectPods.values()] }), broken),
    ...troubles(CLAIMS, claims),
    ...troubles(SERVICES, services, (service) => assessService(service, backends)),
    ...troubles(INGRESSES, ingresses, (ingress) => assessIngress(ingress, backends)),
  ];
  all.sort((a, b) => Number(b.health.level === "bad") - Number(a.health.level === "bad"));
  const feeds = [...workloads.map((one) => one.feed), unsettled, backedOff.events, claims, services, slices, ingresses, nodes];
  const isRestricted = feeds.some((feed) => feed?.state === "refused");
  const total = workloads.reduce((sum, { feed }) => sum + (feed?.items.length ?? 0), 0);
  const loading = feeds.some((feed) => feed?.state === "loading");
  const ready = (nodes?.items ?? []).filter((node) => healthOf("Node", node)?.level !== "bad").length;
  const getUsage = useUsage(nodes?.items.length ? pathOf(NODE_METRICS) : "");
  const formatUsedShare = (resource: Resource) => {
    const measured = (nodes?.items ?? []).filter((node) => getUsage(node.metadata, resource) !== undefined);
    const used = measured.reduce((sum, node) => sum + getUsage(node.metadata, resource)!, 0);
    const allocatable = measured.reduce((sum, node) => sum + quantity(node.status?.allocatable?.[resource]), 0);
    return allocatable ? `${Math.round((100 * used) / allocatable)} %` : "–";
  };

  return (
    <main>
      <h1>Now</h1>
      <dl class="figures">
        <Figure name="Nodes ready" to={screen("nodes")} text={nodes?.state === "refused" ? "–" : `${nodes?.state === "loading" ? "…" : count(ready)} of ${count((nodes?.items.length ?? 0) + (nodes?.remaining ?? 0))}`} />
        <Figure name="Workloads settled" to={screen("workloads")} text={workloads.every(({ feed }) => feed?.state === "refused") ? "–" : `${count(total - broken.length)} of ${count(total)}`} />
        <Figure name="Pods" to={listAddress(PODS)} text={pods === null ? "–" : count(pods)} />
        <Figure name="CPU used on nodes" to={screen("nodes")} text={formatUsedShare("cpu")} />
        <Figure name="Memory used on nodes" to={screen("nodes")} text={formatUsedShare("memory")} />
      </dl>
      <h2>Needs attention</h2>
      <Refusal feeds={feeds} />
      {all.length || degradations.length ? (
        <ul class="troubles">
          {degradations.map((degradation) => (
            <DegradationRow key={degradation.problem} {...degradation} />
          ))}
          {all.slice(0, SHOWN).map((trouble) => (
            <Row key={`${trouble.kind.kind}/${trouble.item.metadata.uid}`} {...trouble} />
          ))}
        </ul>
      ) : loading ? (
        <Loading />
      ) : (
        <p class={isRestricted ? "quiet" : "settled"}>{isRestricted ? "The kinds above were not checked. No other problem was found." : "Everything is as it should be."}</p>
      )}
      {all.length > SHOWN && <p class="quiet">and {count(all.length - SHOWN)} more</p>}
    </main>
  );
}

function Figure({ name, text, to }: { name: string; text: string; to: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>
        <Link to={to}>{text}</Link>
      </dd>
    </div>
  );
}

function Row({ kind, item, health }: Trouble) {
  const { name, namespace, resourceVersion, creationTimestamp } = item.metadata;
  const why = useWhy(pathOf(kind, namespace, name), `${resourceVersion} ${health.message}`);
  return (
    <li>
      <Badge health={health} />
      <div>
        <Link to={objectAddress(kind, namespace, name)}>
          {kind.kind} {namespace ? `${namespace}/` : ""}
          {name}
        </Link>
        <p>{why?.sentence || health.message}</p>
        {why?.next && <p class="quiet">{why.next}</p>}
      </div>
      <Age since={creationTimestamp} />
    </li>
  );
}

function DegradationRow({ problem, remedy }: Degradation) {
  return (
    <li data-testid="degradation">
      <Badge health={{ level: "bad", word: "Degraded" }} />
      <div>
        <strong>Cluster</strong>
        <p>{problem}</p>
        <p class="quiet">Next: {remedy}</p>
      </div>
    </li>
  );
}

/** How many objects a collection has, without reading them. */
function useCount(path: string): number | null {
  const page = usePolled<ListOf<Obj>>(`${path}?limit=1`, { intervalMs: COUNT_MS }).value;
  return page ? (page.items?.length ?? 0) + (page.metadata.remainingItemCount ?? 0) : null;
}

/** A feature that does not work, or background work that keeps failing. */
interface Degradation {
  problem: string;
  remedy: string;
}

interface Status {
  degradations?: Degradation[];
}
