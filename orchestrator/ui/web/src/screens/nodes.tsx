/** Nodes with their room and usage. */

import { useEffect, useState } from "preact/hooks";
import { useFeed } from "../api/feed";
import { request } from "../api/http";
import { NODES, pathOf } from "../api/kinds";
import type { ListOf, Obj } from "../api/types";
import { nodeHealth } from "../model/health";
import { bytes, cores, quantity } from "../model/text";
import { Age, Badge, Bar, Link, Loading, Problem } from "../parts/common";
import { Simulation } from "../parts/faults";
import { Grid, type GridColumn } from "../parts/grid";
import { Search } from "../parts/search";
import { objectAddress, usePlace } from "../router";

const USAGE_MS = 10_000;

export interface Usage {
  cpu: number;
  memory: number;
}

/** CPU and memory that nodes use, by name; empty where nothing measures them. */
export function useUsage(): Map<string, Usage> {
  const [found, setFound] = useState(new Map<string, Usage>());
  useEffect(() => {
    const ask = () =>
      request<ListOf<Obj>>("/apis/metrics.k8s.io/v1beta1/nodes").then(
        (list) =>
          setFound(
            new Map(
              (list.items ?? []).map((one) => [one.metadata.name, { cpu: quantity(one["usage"]?.cpu), memory: quantity(one["usage"]?.memory) }]),
            ),
          ),
        () => undefined,
      );
    void ask();
    const timer = setInterval(() => document.hidden || void ask(), USAGE_MS);
    return () => clearInterval(timer);
  }, []);
  return found;
}

function taintsOf(node: Obj): string {
  return (node.spec?.taints ?? []).map((one: { key: string; value?: string; effect: string }) => `${one.key}${one.value ? `=${one.value}` : ""}:${one.effect}`).join(", ");
}

function room(node: Obj, resource: "cpu" | "memory"): number {
  return quantity(node.status?.allocatable?.[resource]);
}

export function Nodes() {
  const { query } = usePlace();
  const feed = useFeed(pathOf(NODES));
  const usage = useUsage();
  const words = (query.get("q") ?? "").toLowerCase().split(/\s+/).filter(Boolean);
  const nodes = feed?.items ?? [];
  const found = !words.length ? nodes : nodes.filter((node) => {
    const text = `${node.metadata.name} ${Object.entries(node.metadata.labels ?? {}).join(" ")} ${taintsOf(node)}`.toLowerCase();
    return words.every((word) => text.includes(word));
  });
  const used = (resource: "cpu" | "memory", write: (value: number) => string) => (node: Obj) => {
    const amount = usage.get(node.metadata.name)?.[resource];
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
    { title: "CPU", sort: (node) => usage.get(node.metadata.name)?.cpu ?? room(node, "cpu"), cell: used("cpu", cores) },
    { title: "Memory", wide: true, sort: (node) => usage.get(node.metadata.name)?.memory ?? room(node, "memory"), cell: used("memory", bytes) },
    { title: "Taints", wide: true, sort: taintsOf, cell: taintsOf },
    { title: "Version", wide: true, cell: (node) => node.status?.nodeInfo?.kubeletVersion },
    { title: "Age", number: true, sort: (node) => -Date.parse(node.metadata.creationTimestamp ?? ""), cell: (node) => <Age since={node.metadata.creationTimestamp} /> },
  ];
  return (
    <main>
      <h1>Nodes</h1>
      <Simulation />
      <Search label="Search nodes" />
      {feed?.state === "refused" && <Problem text={feed.error} />}
      {feed?.waiting ? <Loading /> : <Grid label="Nodes" items={found} columns={columns} keyOf={(node) => node.metadata.uid ?? ""} empty="No node matches." />}
    </main>
  );
}
