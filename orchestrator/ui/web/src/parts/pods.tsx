/** The pods that belong to an object, as a table or as merged logs. */

import { useAccess } from "../api/access";
import { type Feed, useFeed } from "../api/feed";
import { type Kind, PODS, getBuiltInName, pathOf } from "../api/kinds";
import type { Fields, Obj } from "../api/types";
import { podHealth } from "../model/health";
import { buildFieldQuery, buildLabelQuery, getPodSelector } from "../model/selectors";
import { objectAddress } from "../router";
import { Age, Badge, Link, Loading, Refusal } from "./common";
import { Grid, type GridColumn } from "./grid";
import { Logs } from "./logs";
import { renderLink } from "./values";

export interface Subject {
  kind: Kind;
  item: Obj;
}

/** The pods on a node, or the pods that an object selects. The pods of a pod are the pod itself. */
export function usePods({ kind, item }: Subject): { pods: Obj[]; feed: Feed | null } {
  const kindName = getBuiltInName(kind);
  const selector = getPodSelector(kindName, item);
  const query = kindName === "Node" ? buildFieldQuery(`spec.nodeName=${item.metadata.name}`) : selector && buildLabelQuery(selector);
  const feed = useFeed(query ? pathOf(PODS, item.metadata.namespace) : "", query);
  return { pods: kindName === "Pod" ? [item] : (feed?.items ?? []), feed };
}

function countRestarts(pod: Obj): number {
  return (pod.status?.containerStatuses ?? []).reduce((sum: number, status: Fields) => sum + status.restartCount, 0);
}

const COLUMNS: GridColumn<Obj>[] = [
  { title: "Name", sort: (pod) => pod.metadata.name, cell: (pod) => <Link to={objectAddress(PODS, pod.metadata.namespace, pod.metadata.name)}>{pod.metadata.name}</Link> },
  { title: "Namespace", wide: true, identifies: true, sort: (pod) => pod.metadata.namespace ?? "", cell: (pod) => pod.metadata.namespace },
  { title: "State", sort: (pod) => podHealth(pod).word, cell: (pod) => <Badge health={podHealth(pod)} /> },
  { title: "Node", wide: true, sort: (pod) => pod.spec?.nodeName ?? "", cell: (pod) => renderLink("Node", pod.spec?.nodeName) },
  { title: "Address", wide: true, cell: (pod) => pod.status?.podIP },
  { title: "Restarts", number: true, sort: countRestarts, cell: countRestarts },
  { title: "Age", number: true, sort: (pod) => -Date.parse(pod.metadata.creationTimestamp ?? ""), cell: (pod) => <Age since={pod.metadata.creationTimestamp} /> },
];
const NAMESPACE_COLUMNS = COLUMNS.filter((column) => column.title !== "Namespace");
const NODE_COLUMNS = COLUMNS.filter((column) => column.title !== "Node");

export function PodTable({ limit, ...subject }: Subject & { limit?: number }) {
  const { pods, feed } = usePods(subject);
  if (feed?.state === "refused") return <Refusal feeds={[feed]} />;
  if (feed?.waiting) return <Loading />;
  const columns = subject.kind.namespaced ? NAMESPACE_COLUMNS : NODE_COLUMNS;
  return (
    <>
      <Refusal feeds={[feed]} />
      <Grid label="Pods" items={pods} limit={limit} columns={columns} keyOf={(pod) => pod.metadata.uid ?? ""} empty="There are no pods." />
    </>
  );
}

export function PodLogs(subject: Subject) {
  const { pods, feed } = usePods(subject);
  const { namespace = "", name } = subject.item.metadata;
  const isAllowed = useAccess("get", PODS, namespace, feed ? "" : name, "log");
  if (feed?.state === "refused") return <Refusal feeds={[feed]} />;
  if (isAllowed === undefined || feed?.waiting) return <Loading />;
  if (!isAllowed) return <p class="refusal">You do not have permission to read the logs of pods in the namespace {namespace}.</p>;
  return <Logs pods={pods} namespace={namespace} />;
}
