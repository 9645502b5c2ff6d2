/** Nodes with their room and usage. */

import { useFeed } from "../api/feed";
import { NODES, NODE_METRICS, pathOf } from "../api/kinds";
import type { Obj } from "../api/types";
import { useUsage } from "../api/usage";
import { nodeHealth } from "../model/health";
import { bytes, containsWords, cores, formatTaint, quantity, splitWords } from "../model/text";
import { Age, Badge, Bar, Link, Loading, Refusal } from "../parts/common";
import { Simulation } from "../parts/faults";
import { Grid, type GridColumn } from "../parts/grid";
import { Search } from "../parts/search";
import { objectAddress, usePlace } from "../router";

function taintsOf(node: Obj): string {
  return (node.spec?.taints ?? []).map(formatTaint).join(", ");
}

function room(node: Obj, resource: "cpu" | "memory"): number {
  return quantity(node.status?.allocatable?.[resource]);
}

export function Nodes() {
  const { query } = usePlace();
  const feed = useFeed(pathOf(NODES));
  const getUsage = useUsage(pathOf(NODE_METRICS));
  const words = splitWords(query.get("q"));
  const nodes = feed?.items ?? [];
  const found = !words.length ? nodes : nodes.filter((node) => containsWords(`${node.metadata.name} ${Object.entries(node.metadata.labels ?? {}).join(" ")} ${taintsOf(node)}`, words));
  const used = (resource: "cpu" | "memory", write: (value: number) => string) => (node: Obj) => {
    const amount = getUsage(node.metadata, resource);
    const limit = room(node, resource);
    if (amount === undefined) return write(limit);
    return (
      <>
        <Bar share={limit ? amount / limit : 0} label={`${write(amount)} of ${write(limit)}`} /> {write(amount)} / {write(limit)}
      </>
    );
  };
  const columns: GridColumn<Obj>[] = [
    { title: "Name", sort: (node) => node.metadata.name, cell: (node) => <Link to={objectAddress(NODES, "", node.metadata.name)}>{node.metadata.name}</Link> },
    { title: "State", sort: (node) => nodeHealth(node).word, cell: (node) => <Badge health={nodeHealth(node)} /> },
    { title: "CPU", sort: (node) => getUsage(node.metadata, "cpu") ?? room(node, "cpu"), cell: used("cpu", cores) },
    { title: "Memory", wide: true, sort: (node) => getUsage(node.metadata, "memory") ?? room(node, "memory"), cell: used("memory", bytes) },
    { title: "Taints", wide: true, sort: taintsOf, cell: taintsOf },
    { title: "Version", wide: true, cell: (node) => node.status?.nodeInfo?.kubeletVersion },
    { title: "Age", number: true, sort: (node) => -Date.parse(node.metadata.creationTimestamp ?? ""), cell: (node) => <Age since={node.metadata.creationTimestamp} /> },
  ];
  return (
    <main>
      <h1>Nodes</h1>
      <Simulation />
      <Search label="Search nodes" />
      <Refusal feeds={[feed]} />
      {feed?.state === "refused" ? null : feed?.waiting ? <Loading /> : <Grid label="Nodes" items={found} columns={columns} keyOf={(node) => node.metadata.uid ?? ""} empty="No node matches." />}
    </main>
  );
}
