/** The objects of any kind, in the columns that the server defines, page by page. */

import { useEffect, useRef, useState } from "preact/hooks";
import { TABLE, request } from "../api/http";
import { type Kind, POD_METRICS, getBuiltInName, pathOf, useFreshKinds } from "../api/kinds";
import { type Loaded, useLoad } from "../api/poll";
import { openSocket } from "../api/socket";
import type { Meta, Table } from "../api/types";
import { type Resource, useUsage } from "../api/usage";
import { assessPodStatus } from "../model/health";
import { buildNameQuery } from "../model/selectors";
import { bytes, containsWords, cores, count, formatCell, formatPluralKind, splitWords } from "../model/text";
import { Age, Badge, Link, Loading, Problem, describeForbidden } from "../parts/common";
import { Grid, type GridColumn } from "../parts/grid";
import { Search } from "../parts/search";
import { renderLink } from "../parts/values";
import { chosen, listAddress, objectAddress, usePlace } from "../router";

const PAGE = 500;
/** The pages that a search or a sort reads at most. */
const SEARCHED_PAGES = 40;
/** Between two reads of a list that changes all the time. */
const REFRESH_MS = 700;
/** The columns of `kubectl get pods -o wide` that the list of pods shows too. */
const POD_COLUMNS = ["IP", "Node"];

interface Row {
  cells: unknown[];
  meta: Meta;
}

interface Listing {
  table: Table;
  rows: Row[];
  /** How many pages were asked for. */
  pages: number;
}

async function read(path: string, pages: number, name: string): Promise<Listing> {
  const rows: Row[] = [];
  const fields = name ? buildNameQuery(name) : "";
  let [next, left] = ["", pages];
  let table: Table;
  let columns: Table["columnDefinitions"] = [];
  do {
    table = await request<Table>(`${path}?limit=${PAGE}&continue=${encodeURIComponent(next)}${fields}`, { accept: TABLE });
    if (!columns.length) columns = table.columnDefinitions;
    for (const row of table.rows ?? []) rows.push({ cells: row.cells, meta: row.object.metadata });
    next = table.metadata.continue ?? "";
    left -= 1;
  } while (next && left > 0);
  return { table: { ...table, columnDefinitions: columns }, rows, pages };
}

/** The first pages of a collection, read again after each change. */
function useTable(path: string, pages: number, name: string): Loaded<Listing> {
  const loaded = useLoad(`${path} ${name}`, () => read(path, pages, name), { version: String(pages), gapMs: REFRESH_MS, isCostly: pages > 1 });
  const socket = useRef<WebSocket | null>(null);
  useEffect(() => {
    if (!loaded.value || (socket.current && socket.current.readyState < WebSocket.CLOSING)) return;
    socket.current = openSocket(`${path}?watch=true&resourceVersion=${loaded.value.table.metadata.resourceVersion ?? ""}`, ["binary.k8s.io"]);
    socket.current.onmessage = socket.current.onclose = loaded.reload;
  }, [loaded.value]);
  useEffect(() => () => socket.current?.close(), []);
  return loaded;
}

function columnsOf(kind: Kind, table: Table, everywhere: boolean): GridColumn<Row>[] {
  const found: GridColumn<Row>[] = [];
  const isPod = getBuiltInName(kind) === "Pod";
  table.columnDefinitions.forEach((column, index) => {
    if (column.priority && !(isPod && POD_COLUMNS.includes(column.name))) return;
    const text = ({ cells }: Row) => String(cells[index] ?? "");
    const isName = column.name === "Name";
    found.push({
      title: column.name,
      wide: !isName && index > 2,
      sort: column.name === "Age" ? ({ meta }) => -Date.parse(meta.creationTimestamp ?? "") : text,
      cell: ({ meta, cells }) => {
        if (isName) return <Link to={objectAddress(kind, meta.namespace, meta.name)}>{meta.name}</Link>;
        if (isPod && column.name === "Node") return renderLink("Node", formatCell(column.name, cells[index]));
        if (isPod && column.name === "Status") {
          const [ready, total] = String(cells[1]).split("/");
          return <Badge health={assessPodStatus(String(cells[index]), ready === total)} />;
        }
        return column.name === "Age" ? <Age since={meta.creationTimestamp} /> : formatCell(column.name, cells[index]);
      },
    });
    if (isName && everywhere) {
      found.push({ title: "Namespace", wide: true, identifies: true, sort: ({ meta }) => meta.namespace ?? "", cell: ({ meta }) => meta.namespace });
    }
  });
  return found;
}

/** The columns for the CPU and memory of the pods in `namespace`; none if that is null. */
function usePodUsageColumns(namespace: string | null): GridColumn<Row>[] {
  const getUsage = useUsage(namespace === null ? "" : pathOf(POD_METRICS, namespace));
  const buildColumn = (title: string, resource: Resource, format: (amount: number) => string): GridColumn<Row> => ({
    title,
    wide: true,
    number: true,
    sort: ({ meta }) => getUsage(meta, resource) ?? -1,
    cell: ({ meta }) => {
      const amount = getUsage(meta, resource);
      return amount === undefined ? "" : format(amount);
    },
  });
  return namespace === null ? [] : [buildColumn("CPU", "cpu", cores), buildColumn("Memory", "memory", bytes)];
}

export function Browse() {
  const { parts, query } = usePlace();
  const { kinds, isFresh, error } = useFreshKinds(parts.join("/"));
  if (!kinds) return <Loading error={error} />;
  if (parts.length < 4) return <Kinds kinds={kinds} />;
  const found = chosen(parts, kinds);
  if (!found && !isFresh) return <Loading error={error} />;
  if (!found) return <Problem text={`The server has no ${parts[3]} in ${parts[1]}/${parts[2]}.`} />;
  const namespace = query.get("ns") ?? "";
  return <List key={pathOf(found.kind, namespace)} kind={found.kind} namespace={namespace} search={query.get("q") ?? ""} />;
}

function Kinds({ kinds }: { kinds: Kind[] }) {
  const { query } = usePlace();
  const words = splitWords(query.get("q"));
  const groups = Map.groupBy(
    kinds.filter((kind) => kind.verbs.includes("list") && containsWords([kind.kind, `${kind.resource}.${kind.group}`, ...kind.aliases].join(" "), words)),
    (kind) => kind.group,
  );
  return (
    <main>
      <h1>All kinds</h1>
      <Search label="Search kinds" />
      {!groups.size && <p class="quiet">No kind matches the search.</p>}
      {[...groups].map(([group, members]) => (
        <section key={group}>
          <h2>{group || "core"}</h2>
          <ul class="kinds">
            {members.map((kind) => (
              <li key={kind.resource}>
                <Link to={listAddress(kind)}>{kind.kind}</Link>
              </li>
            ))}
          </ul>
        </section>
      ))}
    </main>
  );
}

function List({ kind, namespace, search }: { kind: Kind; namespace: string; search: string }) {
  const [pages, setPages] = useState(1);
  const [exact, setExact] = useState("");
  const [isSorted, setSorted] = useState(false);
  const place = kind.namespaced ? namespace : "";
  const { value: listing, error } = useTable(pathOf(kind, place), pages, exact);
  const words = exact ? [] : splitWords(search);
  const rows = (listing?.rows ?? []).filter(({ meta, cells }) => containsWords([meta.name, meta.namespace, ...cells].join(" "), words));
  const remaining = listing?.table.metadata.remainingItemCount ?? 0;
  const more = Boolean(listing?.table.metadata.continue);
  const mustReadOn = more && (words.length > 0 || isSorted) && listing!.pages < SEARCHED_PAGES;
  useEffect(() => void (mustReadOn && setPages(SEARCHED_PAGES)), [mustReadOn]);
  const isPod = getBuiltInName(kind) === "Pod";
  // The metrics API has no pages, so the usage of a long list would cost more than the list.
  const usageColumns = usePodUsageColumns(isPod && listing && !more && !exact ? place : null);
  return (
    <main>
      <h1>{formatPluralKind(kind.kind, kind.resource)}</h1>
      <Search label={`Search ${kind.resource}`} />
      {listing ? (
        <Grid
          label={kind.kind}
          items={mustReadOn ? [] : rows}
          onSort={() => setSorted(true)}
          columns={[...columnsOf(kind, listing.table, kind.namespaced && !namespace), ...usageColumns]}
          keyOf={({ meta }) => meta.uid ?? `${meta.namespace}/${meta.name}`}
          empty={mustReadOn ? "Loading the whole list…" : words.length || exact ? `Nothing matches the search${more ? ` among the first ${count(listing.rows.length)}` : ""}.` : `There is no ${kind.kind}${place ? ` in ${place}` : ""}.`}
        />
      ) : error?.code === 403 ? (
        <p class="refusal">{describeForbidden([pathOf(kind, place)])}</p>
      ) : (
        <Loading error={error} />
      )}
      {exact && (
        <p>
          Only the exact name “{exact}”.{" "}
          <button type="button" onClick={() => setExact("")}>
            Show all
          </button>
        </p>
      )}
      {more && !mustReadOn && (
        <p class="row">
          <span class="quiet">
            {count(listing?.rows.length ?? 0)} {words.length ? "searched" : isSorted ? "sorted" : "shown"}{remaining ? `, ${count(remaining)} more` : ""}.{isPod && " CPU and memory appear when the list is complete."}
          </span>
          <button type="button" onClick={() => setPages(pages + 4)}>
            Show more
          </button>
          {search && (
            <button type="button" onClick={() => setExact(search.trim())}>
              Find the exact name “{search.trim()}” among all
            </button>
          )}
        </p>
      )}
    </main>
  );
}
