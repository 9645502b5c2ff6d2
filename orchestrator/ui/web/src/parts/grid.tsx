/** A table that draws only the rows in view. */

import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useReducer, useRef, useState } from "preact/hooks";
import { count } from "../model/text";

const ROW_PIXELS = 37;
/** Rows drawn beyond each edge of the view. */
const MARGIN_ROWS = 12;

export interface GridColumn<T> {
  title: string;
  cell: (item: T) => ComponentChildren;
  /** The value to sort by; columns without one are not sorted. */
  sort?: (item: T) => string | number;
  /** Hidden on narrow screens. */
  wide?: boolean;
  /** Whether it tells rows with equal names apart. Narrow screens show it below the name. */
  identifies?: boolean;
  /** Numbers, aligned to the right. */
  number?: boolean;
}

export function Grid<T>({
  items,
  columns,
  keyOf,
  label,
  empty,
  limit = Infinity,
  onSort,
}: {
  items: T[];
  columns: GridColumn<T>[];
  keyOf: (item: T) => string;
  label: string;
  empty: ComponentChildren;
  /** The number of rows that are shown until the user asks for all. */
  limit?: number;
  /** Called when the user chooses an order, which needs all items. */
  onSort?: () => void;
}) {
  const body = useRef<HTMLTableSectionElement>(null);
  const [, redraw] = useReducer((times: number) => times + 1, 0);
  const [order, setOrder] = useState<{ column: string; down: boolean } | null>(null);
  const [isExpanded, setExpanded] = useState(false);
  const drawn = useRef(0);
  useEffect(() => {
    const moved = () => {
      const first = body.current ? firstRow(body.current) : 0;
      if (Math.abs(first - drawn.current) >= MARGIN_ROWS / 2) redraw(null);
    };
    addEventListener("scroll", moved, { passive: true });
    const resized = () => redraw(null);
    addEventListener("resize", resized);
    return () => {
      removeEventListener("scroll", moved);
      removeEventListener("resize", resized);
    };
  }, []);
  useLayoutEffect(() => redraw(null), [items.length === 0]);

  const by = columns.find((column) => column.title === order?.column)?.sort;
  // Scrolling draws the same items again, and must not sort them.
  const allRows = useMemo(() => (by ? sorted(items, by, order?.down ?? false) : items), [items, order, columns]);
  const rows = isExpanded || allRows.length <= limit ? allRows : allRows.slice(0, limit);
  drawn.current = body.current ? firstRow(body.current) : 0;
  const first = Math.max(0, Math.min(rows.length, drawn.current - MARGIN_ROWS));
  const last = Math.min(rows.length, first + Math.ceil(innerHeight / ROW_PIXELS) + 2 * MARGIN_ROWS);
  const identifying = columns.filter((column) => column.identifies);
  if (!items.length) return <p class="quiet">{empty}</p>;
  return (
    <div class="grid">
      <table aria-label={label} aria-rowcount={rows.length + 1}>
        <thead>
          <tr>
            {columns.map((column) => {
              const chosen = order?.column === column.title;
              return (
                <th
                  key={column.title}
                  scope="col"
                  class={classes(column)}
                  aria-sort={chosen ? (order.down ? "descending" : "ascending") : undefined}
                >
                  {column.sort ? (
                    <button type="button" onClick={() => (setOrder({ column: column.title, down: chosen && !order.down }), onSort?.())}>
                      {column.title}
                      {chosen ? (order.down ? " ↓" : " ↑") : ""}
                    </button>
                  ) : (
                    column.title
                  )}
                </th>
              );
            })}
          </tr>
        </thead>
        <tbody ref={body}>
          {first > 0 && <tr aria-hidden="true" style={{ height: `${first * ROW_PIXELS}px` }} />}
          {rows.slice(first, last).map((item, index) => (
            <tr key={keyOf(item)} aria-rowindex={first + index + 2}>
              {columns.map((column) => (
                <td key={column.title} class={classes(column)}>
                  {column === columns[0] && identifying.length ? (
                    <>
                      <div class="name">{column.cell(item)}</div>
                      <small class="narrow">{identifying.map(({ cell }) => cell(item)).join(" · ")}</small>
                    </>
                  ) : (
                    column.cell(item)
                  )}
                </td>
              ))}
            </tr>
          ))}
          {last < rows.length && <tr aria-hidden="true" style={{ height: `${(rows.length - last) * ROW_PIXELS}px` }} />}
        </tbody>
      </table>
      {rows.length < allRows.length && (
        <button type="button" class="plain" onClick={() => setExpanded(true)}>
          Show all {count(allRows.length)}
        </button>
      )}
    </div>
  );
}

function classes<T>(column: GridColumn<T>): string {
  return `${column.wide ? "wide" : ""} ${column.number ? "number" : ""}`.trim();
}

/** The first row in view. */
function firstRow(body: HTMLElement): number {
  return Math.floor(-body.getBoundingClientRect().top / ROW_PIXELS);
}

const COLLATOR = new Intl.Collator(undefined, { numeric: true });

function sorted<T>(items: T[], by: (item: T) => string | number, down: boolean): T[] {
  const keyed = items.map((item) => ({ item, key: by(item) }));
  keyed.sort((a, b) => compare(a.key, b.key) * (down ? -1 : 1));
  return keyed.map(({ item }) => item);
}

function compare(a: string | number, b: string | number): number {
  if (typeof a === "number" && typeof b === "number") return a - b;
  return COLLATOR.compare(String(a), String(b));
}
