/** The changes in a namespace or the whole cluster, and what differs between any two of their revisions. */

import { useState } from "preact/hooks";
import { readPages, useLoad, usePolled } from "../api/poll";
import { count, plural, splitWords } from "../model/text";
import { type Change, ChangeSearch, type Page, hasFields, keyOf, titleOf } from "../model/timeline";
import { ChangedFields } from "../parts/changes";
import { Age, Link, Loading, useLoaded } from "../parts/common";
import { GapNotes } from "../parts/gaps";
import { Search } from "../parts/search";
import { addressOfPath, go, usePlace, withQuery } from "../router";

const PAGE = 100;
/** A search reads larger pages, and this many at a time. */
const [SEARCHED_PAGE, SEARCHED_PAGES] = [1000, 5];
const REFRESH_MS = 5000;
/** Changes between two revisions that are compared at most. */
const COMPARED = 1000;

function buildPath(query: Record<string, string | number | boolean>): string {
  return `/podium/v1/timeline?${new URLSearchParams(Object.entries(query).map(([name, value]) => [name, String(value)]))}`;
}

/** The latest changes that contain the words. `steps` counts how often the user has asked for changes. */
function useChanges(filter: { namespace: string; components: boolean }, words: string[], steps: number, intervalMs?: number) {
  const path = buildPath({ ...filter, limit: words.length ? SEARCHED_PAGE : PAGE });
  const [refreshes, setRefreshes] = useState(0);
  const [search] = useState(() => new ChangeSearch());
  const load = () => readPages<Page>(path, words.length ? steps * SEARCHED_PAGES : steps);
  const { value: pages, error } = useLoad(path, load, { version: `${steps} ${refreshes}`, intervalMs, isCostly: words.length > 0 });
  const changes = pages?.flatMap((page) => page.changes) ?? [];
  const { found, unread } = search.match(changes, words);
  const { error: searchError } = useLoad(unread.length ? path : "", () => search.readSome(unread), { version: `${unread[0]?.revision} ${unread.length} ${refreshes}` });
  const page = pages && { ...pages.at(-1)!, changes: found, gaps: pages.flatMap(({ gaps }) => gaps ?? []), readCount: changes.length, unreadCount: unread.length };
  return { page, error, searchError: unread.length ? searchError : undefined, reload: () => setRefreshes(refreshes + 1) };
}

/** Says why the list may not have all changes. */
function Omissions({ expired, restricted }: Page) {
  return (
    <>
      {expired && <p class="quiet">Older changes are no longer recorded. A cluster in memory, or with the setting history: off, keeps about 8 minutes of its time.</p>}
      {restricted && <p class="quiet">Only the changes of objects that you may list are shown.</p>}
    </>
  );
}

export function Timeline() {
  const { query } = usePlace();
  const [pageCount, setPageCount] = useState(1);
  const namespace = query.get("ns") ?? "";
  const components = query.get("components") === "true";
  const [from, to] = [Number(query.get("from")), Number(query.get("to"))];
  const words = splitWords(query.get("q"));
  // The rows stand still while the user reads older changes or chooses revisions.
  const intervalMs = pageCount > 1 || from || to ? undefined : REFRESH_MS;
  const { page, error, searchError, reload } = useChanges({ namespace, components }, words, pageCount, intervalMs);
  const choice = (name: "from" | "to", chosen: number, { revision }: Change) => (
    <input type="radio" name={name} aria-label={`${name} revision ${revision}`} checked={chosen === revision} onChange={() => go(withQuery({ [name]: String(revision) }), true)} />
  );
  return (
    <main>
      <h1>Timeline</h1>
      <Search label="Search changes" />
      <div class="row">
        <label>
          <input type="checkbox" checked={components} onChange={(event) => go(withQuery({ components: event.currentTarget.checked ? "true" : "" }), true)} /> controllers and nodes too
        </label>
        <button type="button" onClick={reload}>
          Refresh
        </button>
        <span class="quiet">Choose two revisions to compare them.</span>
      </div>
      <GapNotes gaps={page?.gaps ?? []} />
      {page && page.unreadCount > 0 && <p class="quiet">Still searching the fields of {plural(page.unreadCount, "change")}…</p>}
      {searchError && <Loading error={searchError} />}
      {!page ? (
        <Loading error={error} />
      ) : (
        <div class="grid timeline" tabIndex={0} role="region" aria-label="Changes">
          <table>
            <thead>
              <tr>
                {["From", "To", "Change", "By", "Revision", "Age"].map((title) => (
                  <th key={title} scope="col" class={["By", "Revision"].includes(title) ? "wide" : ""}>
                    {title}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {page.changes.map((one) => (
                <tr key={keyOf(one)}>
                  <td>{choice("from", from, one)}</td>
                  <td>{choice("to", to, one)}</td>
                  <td>
                    <Link to={addressOfPath(one.path)}>{titleOf(one)}</Link> {one.verb}
                    {!namespace && one.namespace && <span class="quiet"> in {one.namespace}</span>}
                    {hasFields(one) && <ChangedFields change={one} words={words} />}
                  </td>
                  <td class="wide">{one.by.replace(/^control-plane\/(controllers\/)?/, "")}</td>
                  <td class="wide">{one.revision}</td>
                  <td>
                    <Age since={one.time} />
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
          {!page.changes.length && !page.unreadCount && <p class="quiet">No such change that you may read is recorded{page.next ? " among the latest" : ""}.</p>}
        </div>
      )}
      {page && <Omissions {...page} />}
      {page && page.next > 0 && words.length > 0 && <p class="quiet">Only the latest {count(page.readCount)} changes were searched.</p>}
      {page && page.next > 0 && (
        <button type="button" onClick={() => setPageCount(pageCount + 1)}>
          Older changes
        </button>
      )}
      {from > 0 && to > 0 && <Between key={`${namespace} ${from} ${to}`} namespace={namespace} from={Math.min(from, to)} to={Math.max(from, to)} />}
    </main>
  );
}

/** Each object that was written after `from` and up to `to`, by whomever. Its values are shown on request. */
function Between({ namespace, from, to }: { namespace: string; from: number; to: number }) {
  const Comparison = useLoaded(() => import("../parts/comparison"));
  const { value: page, error } = usePolled<Page>(buildPath({ namespace, after: from, before: to + 1, limit: COMPARED }));
  const [open, setOpen] = useState("");
  const [revealed, setRevealed] = useState("");
  if (!page || !Comparison) return <Loading error={error} />;
  const objects = new Map<string, Change[]>();
  for (const one of page.changes) objects.set(one.path, [...(objects.get(one.path) ?? []), one]);
  return (
    <section aria-labelledby="between">
      <h2 id="between">
        From revision {from} to {to}
      </h2>
      {page.next > 0 && <p class="quiet">Only the objects written since revision {page.next} are listed: choose closer revisions.</p>}
      <GapNotes gaps={page.gaps ?? []} />
      <Omissions {...page} />
      {!objects.size && !page.gaps && !page.expired && <p class="quiet">Nothing that you may read differs.</p>}
      {[...objects].map(([path, changes]) => {
        const ends = [changes.at(-1)!.verb === "created" && "created", changes[0]!.verb === "deleted" && "deleted"];
        return (
          <div key={path}>
            <button type="button" class="fold" aria-expanded={open === path} onClick={() => setOpen(open === path ? "" : path)}>
              {open === path ? "▾" : "▸"} {titleOf(changes[0]!)} {ends.filter(Boolean).join(" and ") || "changed"}
            </button>
            {open === path &&
              (changes[0]!.kind === "Secret" && revealed !== path ? (
                <p>
                  <button type="button" onClick={() => setRevealed(path)}>
                    Show the values that this Secret had
                  </button>
                </p>
              ) : (
                <Comparison path={path} from={from} to={to} />
              ))}
          </div>
        );
      })}
    </section>
  );
}
