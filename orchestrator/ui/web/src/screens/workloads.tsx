/** All workloads, with search. */

import { useFeed } from "../api/feed";
import { CRONJOBS, DAEMONSETS, DEPLOYMENTS, JOBS, type Kind, STATEFULSETS, pathOf } from "../api/kinds";
import type { Obj } from "../api/types";
import { healthOf, replicasOf } from "../model/health";
import { containsWords, splitWords } from "../model/text";
import { Age, Badge, Link, Loading, Refusal } from "../parts/common";
import { Grid, type GridColumn } from "../parts/grid";
import { Search } from "../parts/search";
import { objectAddress, usePlace } from "../router";

const KINDS = [DEPLOYMENTS, STATEFULSETS, DAEMONSETS, CRONJOBS, JOBS];

interface Row {
  kind: Kind;
  item: Obj;
}

function imagesOf({ kind, item }: Row): string {
  const spec = kind.kind === "CronJob" ? item.spec?.jobTemplate?.spec : item.spec;
  return (spec?.template?.spec?.containers ?? []).map((one: { image: string }) => one.image).join(", ");
}

function ready({ kind, item }: Row): string {
  if (kind.kind === "CronJob") return item.spec?.suspend ? "suspended" : item.spec?.schedule;
  if (kind.kind === "Job") return `${item.status?.succeeded ?? 0}/${item.spec?.completions ?? 1}`;
  const found = replicasOf(item);
  return `${found.ready}/${found.wanted}`;
}

const COLUMNS: GridColumn<Row>[] = [
  {
    title: "Name",
    sort: ({ item }) => item.metadata.name,
    cell: ({ kind, item }) => <Link to={objectAddress(kind, item.metadata.namespace, item.metadata.name)}>{item.metadata.name}</Link>,
  },
  { title: "Namespace", wide: true, identifies: true, sort: ({ item }) => item.metadata.namespace ?? "", cell: ({ item }) => item.metadata.namespace },
  { title: "Kind", wide: true, identifies: true, sort: ({ kind }) => kind.kind, cell: ({ kind }) => kind.kind },
  { title: "Ready", cell: ready },
  {
    title: "State",
    sort: ({ kind, item }) => healthOf(kind.kind, item)?.level ?? "",
    cell: ({ kind, item }) => {
      const health = healthOf(kind.kind, item);
      return health && <Badge health={health} />;
    },
  },
  { title: "Images", wide: true, sort: imagesOf, cell: imagesOf },
  { title: "Age", number: true, sort: ({ item }) => -Date.parse(item.metadata.creationTimestamp ?? ""), cell: ({ item }) => <Age since={item.metadata.creationTimestamp} /> },
];

export function Workloads() {
  const { query } = usePlace();
  const namespace = query.get("ns") ?? "";
  const feeds = KINDS.map((kind) => ({ kind, feed: useFeed(pathOf(kind, namespace)) }));
  const isRestricted = feeds.some(({ feed }) => feed?.state === "refused");
  const words = splitWords(query.get("q"));
  const rows = feeds.flatMap(({ kind, feed }) =>
    (feed?.items ?? [])
      // Jobs of a CronJob are listed with it.
      .filter((item) => kind.kind !== "Job" || !item.metadata.ownerReferences?.some((owner) => owner.kind === "CronJob"))
      .map((item) => ({ kind, item })),
  );
  const found = !words.length ? rows : rows.filter((row) => containsWords(`${row.item.metadata.name} ${row.item.metadata.namespace} ${row.kind.kind} ${imagesOf(row)}`, words));
  const loading = feeds.some(({ feed }) => feed?.waiting);
  return (
    <main>
      <h1>Workloads</h1>
      <Search label="Search workloads" />
      <Refusal feeds={feeds.map(({ feed }) => feed)} />
      {loading ? (
        <Loading />
      ) : (
        <Grid
          label="Workloads"
          items={found}
          columns={COLUMNS}
          keyOf={({ item }) => item.metadata.uid ?? ""}
          empty={words.length ? "No workload matches the search." : isRestricted ? "" : "There are no workloads yet. Choose Create, or apply a manifest with kubectl."}
        />
      )}
    </main>
  );
}
