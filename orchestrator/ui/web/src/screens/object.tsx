/** One object: its state and what can be done with it. */

import { useState } from "preact/hooks";
import { useAccess, useCan } from "../api/access";
import { useObject } from "../api/feed";
import { type Kind, PODS, getBuiltInName, pathOf, useFreshKinds } from "../api/kinds";
import type { Obj } from "../api/types";
import { type Why, useWhy } from "../api/why";
import { remove } from "../model/actions";
import { describeDeletion } from "../model/deletion";
import { type Health, healthOf } from "../model/health";
import { Overview } from "../overview";
import { Chain } from "../parts/chain";
import { Action } from "../parts/button";
import { Age, Badge, Link, Loading, Problem, Refusal, Tabs, useLoaded } from "../parts/common";
import { NodeActions } from "../parts/drain";
import { Remedies } from "../parts/remedies";
import { Events } from "../parts/events";
import { NodeFaults } from "../parts/faults";
import { PodLogs, PodTable } from "../parts/pods";
import { renderLink } from "../parts/values";
import { CronJobActions, Revisions, WorkloadActions } from "../parts/workload";
import { chosen, listAddress, usePlace, withQuery } from "../router";

const WORKLOADS = ["Deployment", "StatefulSet", "DaemonSet", "ReplicaSet"];
const DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container";
const WITH_REVISIONS = ["Deployment", "StatefulSet", "DaemonSet"];

export function ObjectScreen() {
  const { parts } = usePlace();
  const { kinds, isFresh, error } = useFreshKinds(parts.slice(0, 4).join("/"));
  if (!kinds) return <Loading error={error} />;
  const found = chosen(parts, kinds);
  if (!found && !isFresh) return <Loading error={error} />;
  if (!found?.name) return <Problem text="The server does not know this kind of object." />;
  return <Shown key={pathOf(found.kind, found.namespace, found.name)} {...found} />;
}

const DIAGNOSED_HEALTH: Record<NonNullable<Why["state"]>, Health | null> = {
  failing: { level: "bad", word: "Problem" },
  inProgress: { level: "busy", word: "In progress" },
  intended: null,
  note: null,
  unchecked: null,
};

/** The badge shows the object's own status, unless the diagnosis knows of a problem that the status does not show. */
function chooseBadge(status: Health | null, why: Why | undefined): Health | null {
  return (why?.state && (!status || status.level === "good") && DIAGNOSED_HEALTH[why.state]) || status;
}

function Address({ url, command }: NonNullable<Why["address"]>) {
  return (
    <p>
      Address:{" "}
      {/^https?:\/\//.test(url) && (
        <a class="external" href={url} target="_blank" rel="noopener noreferrer">
          {url}
        </a>
      )}
      {url && command && ", while this runs: "}
      {command && <code>{command}</code>}
    </p>
  );
}

function Shown({ kind, namespace, name }: { kind: Kind; namespace: string; name: string }) {
  const kindName = getBuiltInName(kind);
  const { query } = usePlace();
  const path = pathOf(kind, namespace, name);
  const { object: item, feed } = useObject(path);
  const { value: why, error: whyError } = useWhy(item === undefined ? "" : path, item?.metadata.resourceVersion);
  const health = item ? chooseBadge(healthOf(kindName, item), why) : null;
  const removable = useCan("delete", kind, namespace, name);
  const title = `${kind.kind} ${name}`;
  if (item === undefined) return <Loading />;
  if (item === null) {
    return (
      <main>
        <h1>{title}</h1>
        {feed?.state === "refused" ? <Refusal feeds={[feed]} /> : <Problem text={`${namespace ? `${namespace}/` : ""}${name} does not exist, or no longer.`} />}
        {feed?.state !== "refused" && why?.sentence && <p>{why.sentence}</p>}
        {feed?.state !== "refused" && why?.next && <Remedies advice={why.next} />}
        <Link to={listAddress(kind)}>All {kind.resource}</Link>
        {feed?.state !== "refused" && <Chain path={path} version="" />}
      </main>
    );
  }
  const tabs = tabsOf(kindName);
  const tab = tabs.find((one) => one === query.get("tab")) ?? "Overview";
  return (
    <main>
      <header class="title">
        <div>
          <p class="quiet">
            <Link to={listAddress(kind)}>{kind.kind}</Link>
            {namespace && <> in {renderLink("Namespace", namespace)}</>} · <Age since={item.metadata.creationTimestamp} /> old
          </p>
          <h1>
            {name} {health && <Badge health={health} />}
          </h1>
        </div>
        <div class="row">
          {WORKLOADS.includes(kindName) && <WorkloadActions kind={kind} item={item} />}
          {kindName === "CronJob" && <CronJobActions cronJob={item} />}
          {kindName === "Node" && <NodeActions item={item} />}
          {kindName === "Node" && <NodeFaults name={name} />}
          {removable && (
            <Action kind="danger" run={() => remove(kind, item)} confirm={`Delete ${title}${namespace && ` in the namespace ${namespace}`}?`} consequence={describeDeletion(kindName, item)}>
              Delete
            </Action>
          )}
        </div>
      </header>
      <section class={why?.sentence ? "why" : "why well"} aria-label="Why">
        <p>{why?.sentence ? <strong>{why.sentence}</strong> : why?.facts}</p>
        {whyError && <p class="quiet">Not checked for problems: {whyError.message}</p>}
        {why?.next && <Remedies advice={why.next} />}
        {why?.unchecked && <p class="quiet">Not checked: {why.unchecked}</p>}
        {why?.address && <Address {...why.address} />}
        {why && why.path.length > 1 && <p class="quiet">{why.path.join(" → ")}</p>}
      </section>
      <Tabs tabs={tabs} current={tab} to={(one) => withQuery({ tab: one === "Overview" ? "" : one })} />
      {tab === "Overview" && <Overview kind={kind} item={item} />}
      {tab === "Why" && <Chain path={path} version={item.metadata.resourceVersion ?? ""} />}
      {tab === "Pods" && <PodTable kind={kind} item={item} />}
      {tab === "Logs" && <PodLogs kind={kind} item={item} />}
      {tab === "Shell" && <ShellTab item={item} />}
      {tab === "Revisions" && <Revisions kind={kind} item={item} />}
      {tab === "Events" && <Events item={item} />}
      {tab === "History" && <HistoryTab kind={kind} item={item} path={path} />}
      {tab === "YAML" && <YamlTab kind={kind} item={item} path={path} />}
    </main>
  );
}

function tabsOf(kindName: string): string[] {
  const tabs = ["Overview", "Why"];
  if ([...WORKLOADS, "Job", "Node", "Service"].includes(kindName)) tabs.push("Pods");
  if ([...WORKLOADS, "Job", "Pod", "Service"].includes(kindName)) tabs.push("Logs");
  if (kindName === "Pod") tabs.push("Shell");
  if (WITH_REVISIONS.includes(kindName)) tabs.push("Revisions");
  return [...tabs, "Events", "History", "YAML"];
}

function ShellTab({ item }: { item: Obj }) {
  const Shell = useLoaded(() => import("../parts/shell"));
  const names: string[] = (item.spec?.containers ?? []).map((one: { name: string }) => one.name);
  const [container, setContainer] = useState(names.find((name) => name === item.metadata.annotations?.[DEFAULT_CONTAINER]) ?? names[0] ?? "");
  const allowed = useAccess("create", PODS, item.metadata.namespace, item.metadata.name, "exec");
  if (allowed === false) return <p class="refusal">You do not have permission to run commands in this pod.</p>;
  if (!allowed || !Shell) return <Loading />;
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
  const editable = useAccess("update", kind, item.metadata.namespace, item.metadata.name);
  const [shown, setShown] = useState(kind.kind !== "Secret");
  if (!shown) {
    return (
      <button type="button" onClick={() => setShown(true)}>
        Show the values of this Secret
      </button>
    );
  }
  if (!Editor || editable === undefined) return <Loading />;
  const title = [item.metadata.namespace, kind.group ? `${kind.resource}.${kind.group}` : kind.resource, item.metadata.name].filter(Boolean).join("/");
  return <Editor path={path} title={title} item={item} editable={editable} />;
}
