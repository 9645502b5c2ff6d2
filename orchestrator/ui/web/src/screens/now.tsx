/** What is broken, as `podium why` lists it; and the cluster in figures. */

import { useFeed } from "../api/feed";
import { DAEMONSETS, DEPLOYMENTS, JOBS, NODES, NODE_METRICS, PODS, STATEFULSETS, pathOf } from "../api/kinds";
import { usePolled } from "../api/poll";
import type { Condition, ListOf, Obj } from "../api/types";
import { type Resource, useUsage } from "../api/usage";
import type { Entry, Named, Survey } from "../api/why";
import type { Health } from "../model/health";
import { count, quantity } from "../model/text";
import { Badge, Link, Loading, Problem } from "../parts/common";
import { Remedies } from "../parts/remedies";
import { addressOfPath, listAddress, screen, usePlace } from "../router";

const COUNT_MS = 3000;
const MAX_AFFECTED = 5;
const WORKLOADS = [DEPLOYMENTS, STATEFULSETS, DAEMONSETS, JOBS];

export function Now() {
  const { query } = usePlace();
  const namespace = query.get("ns") ?? "";
  const nodes = useFeed(pathOf(NODES));
  const workloads = WORKLOADS.map((kind) => useCount(pathOf(kind, namespace))).filter((total) => total !== null);
  const pods = useCount(pathOf(PODS, namespace));
  const ready = (nodes?.items ?? []).filter((node) => node.status?.conditions?.some(({ type, status }: Condition) => type === "Ready" && status === "True")).length;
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
        <Figure name="Nodes ready" to={screen("nodes")} text={nodes?.state === "refused" || nodes?.waiting ? "–" : `${nodes?.state === "loading" ? "…" : count(ready)} of ${count((nodes?.items.length ?? 0) + (nodes?.remaining ?? 0))}`} />
        <Figure name="Workloads" to={screen("workloads")} text={workloads.length ? `${workloads.length < WORKLOADS.length ? "at least " : ""}${count(workloads.reduce((sum, total) => sum + total))}` : "–"} />
        <Figure name="Pods" to={listAddress(PODS)} text={pods === null ? "–" : count(pods)} />
        <Figure name="CPU used on nodes" to={screen("nodes")} text={formatUsedShare("cpu")} />
        <Figure name="Memory used on nodes" to={screen("nodes")} text={formatUsedShare("memory")} />
      </dl>
      <h2>Needs attention</h2>
      <Problems namespace={namespace} />
    </main>
  );
}

function Problems({ namespace }: { namespace: string }) {
  const { value: survey, error } = usePolled<Survey>(`/podium/v1/problems?namespace=${encodeURIComponent(namespace)}`, { intervalMs: COUNT_MS, isCostly: true });
  const { value: status, error: statusError } = usePolled<Status>("/podium/v1/status", { intervalMs: COUNT_MS });
  const degradations = statusError && statusError.code >= 500 ? [{ problem: statusError.message, remedy: "run `podium doctor` on the server" }] : (status?.degradations ?? []);
  const { problems = [], inProgress = [], notes = [], unchecked = [] } = survey ?? {};
  const isEmpty = !degradations.length && !problems.length && !inProgress.length;
  return (
    <>
      {error && <Problem text={`The objects were not checked: ${error.message}`} />}
      {!isEmpty && (
        <ul class="troubles">
          {degradations.map((degradation) => (
            <DegradationRow key={degradation.problem} {...degradation} />
          ))}
          {problems.map((entry) => (
            <Row key={`${entry.path} ${entry.sentence}`} entry={entry} health={{ level: "bad", word: "Problem" }} />
          ))}
          {inProgress.map((entry) => (
            <Row key={entry.path} entry={entry} health={{ level: "busy", word: "In progress" }} />
          ))}
        </ul>
      )}
      {!survey && !error && <Loading />}
      {survey && !error && isEmpty && <p class={unchecked.length ? "" : "settled"}>{unchecked.length ? "No problem was found in what could be checked." : "No problem was found."}</p>}
      {[...notes.map((note) => `Note: ${note}`), ...unchecked.map((gap) => `Not checked: ${gap}`)].map((remark) => (
        <p key={remark} class="quiet">
          {remark}
        </p>
      ))}
    </>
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

function renderObjectLink({ object, namespace, path }: Named) {
  return <Link to={object === "nodes" ? screen("nodes") : addressOfPath(path)}>{namespace ? `${object} in ${namespace}` : object}</Link>;
}

function Row({ entry, health }: { entry: Entry; health: Health }) {
  const { sentence, next, affected } = entry;
  return (
    <li>
      <Badge health={health} />
      <div>
        {renderObjectLink(entry)}
        <p>{sentence}</p>
        {next && <Remedies advice={next} />}
        {affected.length > 0 && (
          <p class="quiet">
            Also affects {affected.slice(0, MAX_AFFECTED).map((other, index) => [index ? ", " : "", renderObjectLink(other)])}
            {affected.length > MAX_AFFECTED && ` and ${count(affected.length - MAX_AFFECTED)} more`}
          </p>
        )}
      </div>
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
        <Remedies advice={remedy} />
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
