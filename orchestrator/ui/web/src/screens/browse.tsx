/** The objects of any kind, in the columns that the server defines, page by page. */

import { useEffect, useState } from "preact/hooks";
import { ApiError, TABLE, request } from "../api/http";
import { type Kind, POD_METRICS, getBuiltInName, pathOf, useFreshKinds } from "../api/kinds";
import { openSocket } from "../api/socket";
import type { Meta, Table } from "../api/types";
import { type Resource, useUsage } from "../api/usage";
import { assessPodStatus } from "../model/health";
import { buildNameQuery } from "../model/selectors";
import { bytes, cores, count, formatCell, formatPluralKind } from "../model/text";
import { Age, Badge, Link, Loading, Problem, describeForbidden, messageOf } from "../parts/common";
import { Grid, type GridColumn } from "../parts/grid";
import { Search } from "../parts/search";
import { renderLink } from "../parts/values";
import { chosen, listAddress, objectAddress, usePlace } from "../router";

const PAGE = 500;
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
}

async function read(path: string, pages: number, name: string): Promise<Listing> {
  const rows: Row[] = [];
  const fields = name ? buildNameQuery(name) : "";
  let next = "";
  let table: Table;
  let columns: Table["columnDefinitions"] = [];
  do {
    table = await request<Table>(`${path}?limit=${PAGE}&continue=${encodeURIComponent(next)}${fields}`, { accept: TABLE });
    if (!columns.length) columns = table.columnDefinitions;
    for (const row of table.rows ?? []) rows.push({ cells: row.cells, meta: row.object.metadata });
    next = table.metadata.continue ?? "";
    pages -= 1;
  } while (next && pages > 0);
  return { table: { ...table, columnDefinitions: columns }, rows };
}

/** The first pages of a collection, read again after each change. */
function useTable(path: string, pages: number, name: string): { listing: Listing | null; error: string } {
  const [listing, setListing] = useState<Listing | null>(null);
  const [error, setError] = useState("");
  useEffect(() => {
    let timer = 0;
    let socket: WebSocket | null = null;
    let closed = false;
    const refresh = async () => {
      try {
        const found = await read(path, pages, name);
        if (closed) return;
        setListing(found);
        setError("");
        if (!socket) follow(found.table.metadata.resourceVersion ?? "");
      } catch (problem) {
        if (closed) return;
        setError(problem instanceof ApiError && problem.code === 403 ? describeForbidden([path]) : messageOf(problem));
        timer = window.setTimeout(() => void refresh(), 3000);
        return;
      }
      timer = 0;
    };
    const follow = (revision: string) => {
      socket = openSocket(`${path}?watch=true&resourceVersion=${revision}`, ["binary.k8s.io"]);
      socket.onmessage = () => (timer ||= window.setTimeout(() => void refresh(), REFRESH_MS));
      socket.onclose = () => {
        socket = null;
        if (!closed) timer ||= window.setTimeout(() => void refresh(), REFRESH_MS);
      };
    };
    setListing(null);
    void refresh();
    return () => {
      closed = true;
      clearTimeout(timer);
      socket?.close();
    };
  }, [path, pages, name]);
  return { listing, error };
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
      found.push({ title: "Namespace", wide: true, sort: ({ meta }) => meta.namespace ?? "", cell: ({ meta }) => meta.namespace });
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
  const { kinds, isFresh } = useFreshKinds(parts.join("/"));
  if (!kinds) return <Loading />;
  if (parts.length < 4) return <Kinds kinds={kinds} />;
  const found = chosen(parts, kinds);
  if (!found && !isFresh) return <Loading />;
  if (!found) return <Problem text={`The server has no ${parts[3]} in ${parts[1]}/${parts[2]}.`} />;
  return <List key={pathOf(found.kind)} kind={found.kind} namespace={query.get("ns") ?? ""} search={query.get("q") ?? ""} />;
}

function Kinds({ kinds }: { kinds: Kind[] }) {
  const { query } = usePlace();
  const word = (query.get("q") ?? "").toLowerCase();
  const groups = Map.groupBy(
    kinds.filter((kind) => kind.verbs.includes("list") && `${kind.kind} ${kind.group}`.toLowerCase().includes(word)),
    (kind) => kind.group,
  );
  return (
    <main>
      <h1>All kinds</h1>
      <Search label="Search kinds" />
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
  const place = kind.namespaced ? namespace : "";
  const { listing, error } = useTable(pathOf(kind, place), pages, exact);
  const words = exact ? [] : search.toLowerCase().split(/\s+/).filter(Boolean);
  const rows = (listing?.rows ?? []).filter((row) => {
    const text = [row.meta.name, row.meta.namespace, ...row.cells].join(" ").toLowerCase();
    return words.every((word) => text.includes(word));
  });
  const remaining = listing?.table.metadata.remainingItemCount ?? 0;
  const more = Boolean(listing?.table.metadata.continue);
  const isPod = getBuiltInName(kind) === "Pod";
  // The metrics API has no pages, so the usage of a long list would cost more than the list.
  const usageColumns = usePodUsageColumns(isPod && listing && !more && !exact ? place : null);
  return (
    <main>
      <h1>{formatPluralKind(kind.kind, kind.resource)}</h1>
      <Search label={`Search ${kind.resource}`} />
      <Problem text={error} />
      {listing ? (
        <Grid
          label={kind.kind}
          items={rows}
          columns={[...columnsOf(kind, listing.table, kind.namespaced && !namespace), ...usageColumns]}
          keyOf={({ meta }) => meta.uid ?? `${meta.namespace}/${meta.name}`}
          empty={words.length || exact ? "Nothing matches the search." : `There is no ${kind.kind}${place ? ` in ${place}` : ""}.`}
        />
      ) : (
        !error && <Loading />
      )}
      {exact && (
        <p>
          Only the exact name “{exact}”.{" "}
          <button type="button" onClick={() => setExact("")}>
            Show all
          </button>
        </p>
      )}
      {more && (
        <p class="row">
          <span class="quiet">
            {count(listing?.rows.length ?? 0)} shown{remaining ? `, ${count(remaining)} more` : ""}.{isPod && " CPU and memory appear when the list is complete."}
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
