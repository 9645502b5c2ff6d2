/** One object: its state and what can be done with it. */

import { useEffect, useState } from "preact/hooks";
import { useCan } from "../api/access";
import { useFeed, useObject } from "../api/feed";
import { type Kind, NODES, PODS, findKind, pathOf, useKinds } from "../api/kinds";
import type { Condition, Obj } from "../api/types";
import { useWhy } from "../api/why";
import { cordon, drain, remove } from "../model/actions";
import { healthOf, podHealth } from "../model/health";
import { Chain } from "../parts/chain";
import { Action, Age, Badge, Link, Loading, Problem, Tabs, messageOf, useLoaded } from "../parts/common";
import { Events } from "../parts/events";
import { NodeFaults } from "../parts/faults";
import { Grid, type GridColumn } from "../parts/grid";
import { Logs } from "../parts/logs";
import { Autoscaler, Replicas, Revisions, WorkloadActions } from "../parts/workload";
import { chosen, listAddress, objectAddress, usePlace, withQuery } from "../router";

const WORKLOADS = ["Deployment", "StatefulSet", "DaemonSet", "ReplicaSet"];
const WITH_REVISIONS = ["Deployment", "StatefulSet", "DaemonSet"];

export function ObjectScreen() {
  const { parts } = usePlace();
  const kinds = useKinds();
  if (!kinds) return <Loading />;
  const found = chosen(parts, kinds);
  if (!found?.name) return <Problem text="The server does not know this kind of object." />;
  return <Shown key={pathOf(found.kind, found.namespace, found.name)} {...found} kinds={kinds} />;
}

function Shown({ kind, namespace, name, kinds }: { kind: Kind; namespace: string; name: string; kinds: Kind[] }) {
  const { query } = usePlace();
  const path = pathOf(kind, namespace, name);
  const { object: item, feed } = useObject(path);
  const why = useWhy(item === undefined ? "" : path, item?.metadata.resourceVersion);
  const removable = useCan("delete", kind, namespace, name);
  const title = `${kind.kind} ${name}`;
  useEffect(() => {
    document.title = `${title} · Podium`;
    return () => void (document.title = "Podium");
  }, [title]);
  if (item === undefined) return <Loading />;
  if (item === null) {
    return (
      <main>
        <h1>{title}</h1>
        <Problem text={feed?.state === "refused" ? feed.error : `${namespace ? `${namespace}/` : ""}${name} does not exist, or no longer.`} />
        {feed?.state !== "refused" && why && <p>{`${why.sentence}. ${why.next}`}</p>}
        <Link to={listAddress(kind)}>All {kind.resource}</Link>
        {feed?.state !== "refused" && <Chain path={path} version="" />}
      </main>
    );
  }
  const tabs = tabsOf(kind);
  const tab = tabs.find((one) => one === query.get("tab")) ?? "Overview";
  const health = healthOf(kind.kind, item);
  return (
    <main>
      <header class="title">
        <div>
          <p class="quiet">
            <Link to={listAddress(kind)}>{kind.kind}</Link>
            {namespace && ` in ${namespace}`} · <Age since={item.metadata.creationTimestamp} /> old
          </p>
          <h1>
            {name} {health && <Badge health={health} />}
          </h1>
        </div>
        <div class="row">
          {WORKLOADS.includes(kind.kind) && <WorkloadActions kind={kind} item={item} />}
          {kind.kind === "Node" && <NodeActions item={item} />}
          {kind.kind === "Node" && <NodeFaults name={name} />}
          {removable && (
            <Action kind="danger" run={() => remove(kind, item)} confirm={`Delete ${title}?`}>
              Delete
            </Action>
          )}
        </div>
      </header>
      <section class={why ? "why" : "why well"} aria-label="Why">
        <p>{why ? <strong>{why.sentence}</strong> : why === null && "Nothing is wrong with it."}</p>
        {why?.next && <p>{why.next}</p>}
        {why && why.path.length > 1 && <p class="quiet">{why.path.join(" → ")}</p>}
      </section>
      <Tabs tabs={tabs} current={tab} to={(one) => withQuery({ tab: one === "Overview" ? "" : one })} />
      {tab === "Overview" && <Overview kind={kind} item={item} kinds={kinds} />}
      {tab === "Why" && <Chain path={path} version={item.metadata.resourceVersion ?? ""} />}
      {tab === "Pods" && <PodsTab kind={kind} item={item} />}
      {tab === "Logs" && <LogsTab kind={kind} item={item} />}
      {tab === "Shell" && <ShellTab item={item} />}
      {tab === "Revisions" && <Revisions kind={kind} item={item} />}
      {tab === "Events" && <Events item={item} />}
      {tab === "History" && <HistoryTab kind={kind} item={item} path={path} />}
      {tab === "YAML" && <YamlTab kind={kind} item={item} path={path} />}
    </main>
  );
}

function tabsOf(kind: Kind): string[] {
  const tabs = ["Overview", "Why"];
  if (WORKLOADS.includes(kind.kind) || ["Job", "Node", "Service"].includes(kind.kind)) tabs.push("Pods");
  if (WORKLOADS.includes(kind.kind) || ["Job", "Pod", "Service"].includes(kind.kind)) tabs.push("Logs");
  if (kind.kind === "Pod") tabs.push("Shell");
  if (WITH_REVISIONS.includes(kind.kind)) tabs.push("Revisions");
  return [...tabs, "Events", "History", "YAML"];
}

interface Requirement {
  key: string;
  operator: string;
  values?: string[];
}

function selectorText(kind: Kind, item: Obj): string {
  const selector = item.spec?.selector;
  if (!selector) return "";
  const labels = (kind.kind === "Service" ? selector : selector.matchLabels) ?? {};
  const words = Object.entries(labels).map(([name, value]) => `${name}=${String(value)}`);
  for (const { key, operator, values } of (selector.matchExpressions ?? []) as Requirement[]) {
    if (operator === "Exists") words.push(key);
    else if (operator === "DoesNotExist") words.push(`!${key}`);
    else words.push(`${key} ${operator === "In" ? "in" : "notin"} (${(values ?? []).join(",")})`);
  }
  return words.join(",");
}

/** The pods of a workload, a Service or a node; a pod itself. */
function usePods(kind: Kind, item: Obj): Obj[] {
  const selector = selectorText(kind, item);
  let path = "";
  let query = "";
  if (kind.kind === "Node") {
    path = pathOf(PODS);
    query = `&fieldSelector=${encodeURIComponent(`spec.nodeName=${item.metadata.name}`)}`;
  } else if (kind.kind !== "Pod" && selector) {
    path = pathOf(PODS, item.metadata.namespace);
    query = `&labelSelector=${encodeURIComponent(selector)}`;
  }
  const feed = useFeed(path, query);
  return kind.kind === "Pod" ? [item] : (feed?.items ?? []);
}

function restarts(pod: Obj): number {
  return (pod.status?.containerStatuses ?? []).reduce((sum: number, one: { restartCount: number }) => sum + one.restartCount, 0);
}

const POD_COLUMNS: GridColumn<Obj>[] = [
  { title: "Name", sort: (pod) => pod.metadata.name, cell: (pod) => <Link to={objectAddress(PODS, pod.metadata.namespace, pod.metadata.name)}>{pod.metadata.name}</Link> },
  { title: "State", sort: (pod) => podHealth(pod).word, cell: (pod) => <Badge health={podHealth(pod)} /> },
  { title: "Restarts", number: true, sort: restarts, cell: restarts },
  { title: "Node", wide: true, sort: (pod) => pod.spec?.nodeName ?? "", cell: (pod) => pod.spec?.nodeName },
  { title: "Address", wide: true, cell: (pod) => pod.status?.podIP },
  { title: "Age", number: true, sort: (pod) => -Date.parse(pod.metadata.creationTimestamp ?? ""), cell: (pod) => <Age since={pod.metadata.creationTimestamp} /> },
];

function Pods({ pods }: { pods: Obj[] }) {
  return <Grid label="Pods" items={pods} columns={POD_COLUMNS} keyOf={(pod) => pod.metadata.uid ?? ""} empty="There is no pod." />;
}

function PodsTab({ kind, item }: { kind: Kind; item: Obj }) {
  return <Pods pods={usePods(kind, item)} />;
}

function LogsTab({ kind, item }: { kind: Kind; item: Obj }) {
  return <Logs pods={usePods(kind, item)} namespace={item.metadata.namespace ?? ""} />;
}

function Overview({ kind, item, kinds }: { kind: Kind; item: Obj; kinds: Kind[] }) {
  const pods = usePods(kind, item);
  const workload = WORKLOADS.includes(kind.kind);
  const conditions = (item.status?.conditions ?? []) as Condition[];
  const owner = item.metadata.ownerReferences?.find((one) => one.controller);
  const ownerKind = owner && findKind(kinds, owner.apiVersion, owner.kind);
  return (
    <>
      {workload && (
        <div class="cards">
          <Replicas kind={kind} item={item} />
          <Autoscaler kind={kind} item={item} />
        </div>
      )}
      {workload && <Pods pods={pods} />}
      {kind.kind === "Pod" && <Containers item={item} />}
      <h2>Details</h2>
      <dl class="details">
        {owner && (
          <>
            <dt>Owner</dt>
            <dd>{ownerKind ? <Link to={objectAddress(ownerKind, item.metadata.namespace, owner.name)}>{`${owner.kind} ${owner.name}`}</Link> : `${owner.kind} ${owner.name}`}</dd>
          </>
        )}
        {item.spec?.nodeName && (
          <>
            <dt>Node</dt>
            <dd>{item.spec.nodeName}</dd>
          </>
        )}
        <Texts name="Labels" values={item.metadata.labels} />
        <Texts name="Annotations" values={item.metadata.annotations} />
        {item.metadata.finalizers && (
          <>
            <dt>Finalizers</dt>
            <dd>{item.metadata.finalizers.join(", ")}</dd>
          </>
        )}
      </dl>
      {conditions.length > 0 && (
        <>
          <h2>Conditions</h2>
          <ul class="events">
            {conditions.map((one) => (
              <li key={one.type}>
                <span class="when">
                  <Age since={one.lastTransitionTime} />
                </span>
                <span>
                  <strong>
                    {one.type}: {one.status}
                  </strong>{" "}
                  {one.message || one.reason}
                </span>
              </li>
            ))}
          </ul>
        </>
      )}
    </>
  );
}

/** Longer annotations, such as the applied manifest, are in the YAML. */
const MAX_TEXT = 200;

function Texts({ name, values }: { name: string; values: Record<string, string> | undefined }) {
  const entries = Object.entries(values ?? {}).filter(([, value]) => value.length <= MAX_TEXT);
  if (!entries.length) return null;
  return (
    <>
      <dt>{name}</dt>
      <dd>
        {entries.map(([key, value]) => (
          <code key={key} class="pair">
            {key}={value}
          </code>
        ))}
      </dd>
    </>
  );
}

function Containers({ item }: { item: Obj }) {
  const statuses = [...(item.status?.initContainerStatuses ?? []), ...(item.status?.containerStatuses ?? [])];
  const all = [...(item.spec?.initContainers ?? []), ...(item.spec?.containers ?? [])];
  return (
    <table aria-label="Containers">
      <thead>
        <tr>
          <th scope="col">Container</th>
          <th scope="col" class="wide">
            Image
          </th>
          <th scope="col">State</th>
          <th scope="col" class="number">
            Restarts
          </th>
        </tr>
      </thead>
      <tbody>
        {all.map((one: { name: string; image: string }) => {
          const status = statuses.find((found) => found.name === one.name);
          const [state, detail] = Object.entries((status?.state ?? {}) as Record<string, { reason?: string; message?: string; exitCode?: number }>)[0] ?? ["waiting", {}];
          return (
            <tr key={one.name}>
              <td>{one.name}</td>
              <td class="wide">{one.image}</td>
              <td title={detail?.message}>
                {detail?.reason ?? state}
                {detail?.exitCode !== undefined && ` (exit code ${detail.exitCode})`}
              </td>
              <td class="number">{status?.restartCount ?? 0}</td>
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}

function NodeActions({ item }: { item: Obj }) {
  const allowed = useCan("patch", NODES, "", item.metadata.name);
  const evicting = useCan("create", PODS, "", "", "eviction");
  const [progress, setProgress] = useState("");
  const [work, setWork] = useState<AbortController | null>(null);
  useEffect(() => () => work?.abort(), [work]);
  if (!allowed) return null;
  const cordoned = Boolean(item.spec?.unschedulable);
  const start = async () => {
    const controller = new AbortController();
    setWork(controller);
    setProgress("evicting its pods");
    try {
      await drain(item.metadata.name, setProgress, controller.signal);
      setProgress("No pod is left that could leave.");
    } catch (problem) {
      setProgress(controller.signal.aborted ? "The drain was stopped; the node stays cordoned." : messageOf(problem));
    } finally {
      setWork(null);
    }
  };
  return (
    <>
      {progress && <span role="status">{progress}</span>}
      {work && (
        <button type="button" onClick={() => work.abort()}>
          Stop
        </button>
      )}
      <Action run={() => cordon(item.metadata.name, !cordoned)}>{cordoned ? "Uncordon" : "Cordon"}</Action>
      {evicting && !work && (
        <Action run={start} confirm={`Evict all pods of ${item.metadata.name}, except those of DaemonSets?`}>
          Drain
        </Action>
      )}
    </>
  );
}

function ShellTab({ item }: { item: Obj }) {
  const Shell = useLoaded(() => import("../parts/shell"));
  const names: string[] = (item.spec?.containers ?? []).map((one: { name: string }) => one.name);
  const [container, setContainer] = useState(names[0] ?? "");
  const allowed = useCan("create", PODS, item.metadata.namespace, item.metadata.name, "exec");
  if (!allowed) return <p class="quiet">You may not run commands in this pod.</p>;
  if (!Shell) return <Loading />;
  return (
    <>
      {names.length > 1 && (
        <select aria-label="Container" value={container} onChange={(event) => setContainer(event.currentTarget.value)}>
          {names.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      )}
      <Shell namespace={item.metadata.namespace ?? ""} pod={item.metadata.name} container={container} />
    </>
  );
}

function HistoryTab({ kind, item, path }: { kind: Kind; item: Obj; path: string }) {
  const History = useLoaded(() => import("../parts/history"));
  const [shown, setShown] = useState(kind.kind !== "Secret");
  if (!shown) {
    return (
      <button type="button" onClick={() => setShown(true)}>
        Show the values that this Secret had
      </button>
    );
  }
  return History ? <History path={path} version={item.metadata.resourceVersion ?? ""} /> : <Loading />;
}

function YamlTab({ kind, item, path }: { kind: Kind; item: Obj; path: string }) {
  const Editor = useLoaded(() => import("../parts/editor"));
  const editable = useCan("update", kind, item.metadata.namespace, item.metadata.name);
  const [shown, setShown] = useState(kind.kind !== "Secret");
  if (!shown) {
    return (
      <button type="button" onClick={() => setShown(true)}>
        Show the values of this Secret
      </button>
    );
  }
  if (!Editor) return <Loading />;
  const apiVersion = kind.group ? `${kind.group}/${kind.version}` : kind.version;
  return <Editor path={path} item={{ apiVersion, kind: kind.kind, ...item }} editable={editable} />;
}
