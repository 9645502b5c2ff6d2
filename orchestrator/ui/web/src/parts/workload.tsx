/** Replicas, revisions and autoscaling of a workload. */

import { useState } from "preact/hooks";
import { useCan } from "../api/access";
import { useFeed } from "../api/feed";
import { AUTOSCALERS, CRONJOBS, JOBS, type Kind, pathOf } from "../api/kinds";
import type { Fields, Obj } from "../api/types";
import { restart, revisionKind, revisions, runCronJob, scale, scaleBy, setPaused, setSuspended } from "../model/actions";
import { replicasOf } from "../model/health";
import { formatQuantity } from "../model/text";
import { Action } from "./button";
import { Age, Bar, Link, Loading, Refusal } from "./common";
import { go, objectAddress } from "../router";

const MAX_REPLICAS = 100_000;

export function Replicas({ kind, item }: { kind: Kind; item: Obj }) {
  const { ready, wanted } = replicasOf(item);
  const scalable = kind.kind !== "DaemonSet";
  const allowed = useCan("patch", kind, item.metadata.namespace, item.metadata.name, "scale") && scalable;
  const [typed, setTyped] = useState<string | null>(null);
  const step = (by: number) => {
    setTyped(null);
    return scaleBy(kind, item, by);
  };
  const number = Number(typed);
  const valid = typed !== null && /^\d+$/.test(typed) && number <= MAX_REPLICAS;
  return (
    <section class="panel replicas" aria-labelledby="replicas">
      <h2 id="replicas">Replicas</h2>
      <p class="figure">
        <strong data-testid="ready">{ready}</strong> of {wanted} ready
      </p>
      <Bar share={wanted ? ready / wanted : 0} label={`${ready} of ${wanted} ready`} level={ready < wanted ? "busy" : "good"} />
      {allowed && (
        <form
          class="row"
          onSubmit={(event) => event.preventDefault()}
        >
          <Action isRepeatable run={() => step(-1)} disabled={!wanted} title="One replica less">
            −
          </Action>
          <input
            aria-label="Number of replicas"
            inputMode="numeric"
            size={6}
            value={typed ?? String(wanted)}
            onInput={(event) => setTyped(event.currentTarget.value.trim())}
          />
          <Action isRepeatable run={() => step(1)} title="One replica more">
            +
          </Action>
          <Action kind="primary" isSubmit disabled={!valid || number === wanted} run={() => scale(kind, item, number).then(() => setTyped((latest) => (latest === typed ? null : latest)))}>
            Scale
          </Action>
        </form>
      )}
    </section>
  );
}

export function WorkloadActions({ kind, item }: { kind: Kind; item: Obj }) {
  const allowed = useCan("patch", kind, item.metadata.namespace, item.metadata.name);
  if (!allowed || kind.kind === "ReplicaSet") return null;
  const paused = Boolean(item.spec?.paused);
  return (
    <>
      <Action run={() => restart(kind, item)} confirm={`Replace all pods of ${item.metadata.name}, one after another?`} disabled={paused}>
        Restart
      </Action>
      {kind.kind === "Deployment" && <Action run={() => setPaused(kind, item, !paused)}>{paused ? "Resume" : "Pause"}</Action>}
    </>
  );
}

export function CronJobActions({ cronJob }: { cronJob: Obj }) {
  const { namespace, name } = cronJob.metadata;
  const [mayRun, mayPatch] = [useCan("create", JOBS, namespace), useCan("patch", CRONJOBS, namespace, name)];
  const isSuspended = Boolean(cronJob.spec.suspend);
  return (
    <>
      {mayRun && (
        <Action kind="primary" run={() => runCronJob(cronJob).then((job) => go(objectAddress(JOBS, namespace, job.metadata.name)))}>
          Run now
        </Action>
      )}
      {mayPatch && <Action run={() => setSuspended(cronJob, !isSuspended)}>{isSuspended ? "Resume" : "Suspend"}</Action>}
    </>
  );
}

export function Revisions({ kind, item }: { kind: Kind; item: Obj }) {
  const source = revisionKind(kind);
  const feed = useFeed(pathOf(source, item.metadata.namespace));
  const allowed = useCan("patch", kind, item.metadata.namespace, item.metadata.name);
  if (!feed || feed.waiting) return <Loading />;
  if (feed.state === "refused") return <Refusal feeds={[feed]} />;
  const found = revisions(kind, item, feed.items);
  const paused = Boolean(item.spec?.paused);
  return (
    <table aria-label="Revisions">
      <thead>
        <tr>
          <th scope="col">Revision</th>
          <th scope="col">Images</th>
          <th scope="col" class="wide">
            Change cause
          </th>
          <th scope="col">Age</th>
          <th scope="col">
            <span class="hidden">Actions</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {found.map((one) => (
          <tr key={one.number}>
            <td>{one.number}</td>
            <td>{one.images.join(", ")}</td>
            <td class="wide">{one.cause}</td>
            <td>
              <Age since={one.created} />
            </td>
            <td class="end">
              {one.current ? (
                <span class="badge good">current</span>
              ) : (
                allowed && (
                  <Action
                    run={one.restore}
                    confirm={`Roll ${item.metadata.name} back to revision ${one.number}?`}
                    disabled={paused}
                    title={paused ? "A paused Deployment cannot be rolled back" : undefined}
                  >
                    Roll back
                  </Action>
                )
              )}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** The details of a metric are in the field that has the name of its type, such as `containerResource`. */
function getMetricSource(metric: Fields): Fields {
  return metric[metric.type.charAt(0).toLowerCase() + metric.type.slice(1)] ?? {};
}

function formatMetricName(metric: Fields): string {
  const source = getMetricSource(metric);
  const owner = source.container ?? source.describedObject?.name;
  return `${source.name ?? source.metric?.name}${owner ? ` of ${owner}` : ""}`;
}

/** The metrics of an autoscaler with their current values, in the unit of their targets. */
export function describeMetrics({ spec, status }: Obj): { name: string; current: string; target: string }[] {
  return (spec.metrics ?? []).map((metric: Fields) => {
    const name = formatMetricName(metric);
    const { name: resource = "", target } = getMetricSource(metric);
    const measured = status?.currentMetrics?.find((candidate: Fields) => candidate.type === metric.type && formatMetricName(candidate) === name);
    const field = target.type === "Utilization" ? "averageUtilization" : target.type === "Value" ? "value" : "averageValue";
    const format = (values?: Fields) => (values?.[field] === undefined ? "unknown" : target.type === "Utilization" ? `${values[field]} %` : formatQuantity(resource, values[field]));
    return { name, current: format(measured && getMetricSource(measured).current), target: format(target) };
  });
}

export function Autoscaler({ kind, item }: { kind: Kind; item: Obj }) {
  const feed = useFeed(pathOf(AUTOSCALERS, item.metadata.namespace));
  const found = feed?.items.find((one) => one.spec.scaleTargetRef.kind === kind.kind && one.spec.scaleTargetRef.name === item.metadata.name);
  if (!found) return null;
  return (
    <section class="panel" aria-labelledby="autoscaler">
      <h2 id="autoscaler">Autoscaler</h2>
      <p>
        <Link to={objectAddress(AUTOSCALERS, found.metadata.namespace, found.metadata.name)}>{found.metadata.name}</Link> keeps {found.spec.minReplicas ?? 1} to{" "}
        {found.spec.maxReplicas} replicas and wants {found.status?.desiredReplicas ?? "?"} now.
      </p>
      <ul class="values lines">
        {describeMetrics(found).map(({ name, current, target }) => (
          <li key={name}>
            {name}: {current}, target {target}
          </li>
        ))}
      </ul>
    </section>
  );
}
