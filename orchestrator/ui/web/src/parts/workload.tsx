/** Replicas, revisions and autoscaling of a workload. */

import { useEffect, useRef, useState } from "preact/hooks";
import { useCan } from "../api/access";
import { useFeed } from "../api/feed";
import { AUTOSCALERS, type Kind, pathOf } from "../api/kinds";
import type { Obj } from "../api/types";
import { restart, revisionKind, revisions, scale, setPaused } from "../model/actions";
import { replicasOf } from "../model/health";
import { Action, Age, Link, Loading, Problem } from "./common";
import { objectAddress } from "../router";

const MAX_REPLICAS = 100_000;
const SAMPLE_MS = 1000;
const SAMPLES = 180;

export function Replicas({ kind, item }: { kind: Kind; item: Obj }) {
  const { ready, wanted } = replicasOf(item);
  const scalable = kind.kind !== "DaemonSet";
  const allowed = useCan("patch", kind, item.metadata.namespace, item.metadata.name, "scale") && scalable;
  const [typed, setTyped] = useState<string | null>(null);
  const number = Number(typed);
  const valid = typed !== null && /^\d+$/.test(typed) && number <= MAX_REPLICAS;
  return (
    <section class="card" aria-labelledby="replicas">
      <h2 id="replicas">Replicas</h2>
      <p class="figure">
        <strong data-testid="ready">{ready}</strong> of {wanted} ready
      </p>
      <Curve value={ready} limit={wanted} />
      {allowed && (
        <form
          class="row"
          onSubmit={(event) => event.preventDefault()}
        >
          <Action run={() => scale(kind, item, Math.max(0, wanted - 1))} disabled={!wanted} title="One replica less">
            −
          </Action>
          <input
            aria-label="Number of replicas"
            inputMode="numeric"
            size={6}
            value={typed ?? String(wanted)}
            onInput={(event) => setTyped(event.currentTarget.value.trim())}
          />
          <Action run={() => scale(kind, item, wanted + 1)} title="One replica more">
            +
          </Action>
          <Action kind="primary" disabled={!valid || number === wanted} run={() => scale(kind, item, number).then(() => setTyped(null))}>
            Scale
          </Action>
        </form>
      )}
    </section>
  );
}

/** A value since this screen was opened, such as the number of ready replicas. */
function Curve({ value, limit }: { value: number; limit: number }) {
  const samples = useRef<number[]>([]);
  const latest = useRef(value);
  latest.current = value;
  const [, redraw] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => {
      samples.current = [...samples.current, latest.current].slice(-SAMPLES);
      redraw((times) => times + 1);
    }, SAMPLE_MS);
    return () => clearInterval(timer);
  }, []);
  const all = samples.current;
  const top = Math.max(limit, 1, ...all);
  const points = all.map((one, index) => `${SAMPLES - all.length + index},${(38 - (36 * one) / top).toFixed(1)}`).join(" ");
  return (
    <svg class="curve" viewBox={`0 0 ${SAMPLES} 40`} preserveAspectRatio="none" aria-hidden="true">
      <polyline points={points} />
    </svg>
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

export function Revisions({ kind, item }: { kind: Kind; item: Obj }) {
  const source = revisionKind(kind);
  const feed = useFeed(pathOf(source, item.metadata.namespace));
  const allowed = useCan("patch", kind, item.metadata.namespace, item.metadata.name);
  if (!feed || feed.state === "loading") return <Loading />;
  if (feed.state === "refused") return <Problem text={feed.error} />;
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

interface Metric {
  type: string;
  resource?: { name: string; target?: { averageUtilization?: number; averageValue?: string }; current?: { averageUtilization?: number; averageValue?: string } };
}

const amount = (one?: { averageUtilization?: number; averageValue?: string }) =>
  one?.averageUtilization !== undefined ? `${one.averageUtilization} %` : (one?.averageValue ?? "unknown");

export function Autoscaler({ kind, item }: { kind: Kind; item: Obj }) {
  const feed = useFeed(pathOf(AUTOSCALERS, item.metadata.namespace));
  const found = feed?.items.find((one) => one.spec.scaleTargetRef.kind === kind.kind && one.spec.scaleTargetRef.name === item.metadata.name);
  if (!found) return null;
  const current = (found.status?.currentMetrics ?? []) as Metric[];
  const targets = ((found.spec.metrics ?? []) as Metric[]).map((one) => one.resource?.target?.averageUtilization ?? 0);
  const load = Math.max(...current.map((one) => one.resource?.current?.averageUtilization ?? 0), 0);
  return (
    <section class="card" aria-labelledby="autoscaler">
      <h2 id="autoscaler">Autoscaler</h2>
      <p>
        <Link to={objectAddress(AUTOSCALERS, found.metadata.namespace, found.metadata.name)}>{found.metadata.name}</Link> keeps {found.spec.minReplicas ?? 1} to{" "}
        {found.spec.maxReplicas} replicas and wants {found.status?.desiredReplicas ?? "?"} now.
      </p>
      <Curve value={load} limit={Math.max(...targets, 0)} />
      <ul>
        {((found.spec.metrics ?? []) as Metric[]).map((metric) => (
          <li key={metric.resource?.name ?? metric.type}>
            {metric.resource?.name ?? metric.type}: {amount(current.find((one) => one.resource?.name === metric.resource?.name)?.resource?.current)}, target{" "}
            {amount(metric.resource?.target)}
          </li>
        ))}
      </ul>
    </section>
  );
}
