/** The recorded versions of an object, any two of them compared. Loaded only when it is opened. */

import { useState } from "preact/hooks";
import { parseJson } from "../api/json";
import { readPages, useLoad } from "../api/poll";
import type { Obj } from "../api/types";
import { hasSameContent, omitBookkeeping } from "../model/versions";
import { go, usePlace, withQuery } from "../router";
import { Age, Loading } from "./common";
import { Versions } from "./comparison";
import { type Gap, GapNotes } from "./gaps";

interface Version {
  revision: number;
  /** The revision that created the object. */
  created: number;
  by: string;
  /** The JSON of the object. */
  object: string;
  time?: string;
  deleted?: boolean;
}

/** ``next``: the revision before which there are older ones; 0: there are none. */
interface Page {
  versions: Version[];
  next: number;
  gaps?: Gap[];
}

interface Entry {
  time?: string;
}

function writtenAt({ time, object: json }: Version): string {
  if (time) return time;
  const item = parseJson<Obj>(json);
  const times = ((item.metadata.managedFields ?? []) as Entry[]).map((entry) => entry.time ?? "");
  return [...times, item.metadata.creationTimestamp ?? ""].sort().at(-1) ?? "";
}

/** The latest version that changed more than bookkeeping. */
function findLastChange(versions: Version[]): Version | undefined {
  return versions.findLast((version, index) => index > 0 && (version.deleted || !hasSameContent(parseJson(versions[index - 1]!.object), parseJson(version.object))));
}

/** Unless the user asks for the status, bookkeeping appears only if nothing else differs. */
function selectCompared(before: string, after: string, withStatus: boolean): string[] {
  const versions = [parseJson<Obj>(before), parseJson<Obj>(after)] as const;
  return withStatus || hasSameContent(...versions) ? [before, after] : versions.map((version) => JSON.stringify(omitBookkeeping(version)));
}

export default function History({ path, version }: { path: string; version: string }) {
  const { query } = usePlace();
  const [pageCount, setPageCount] = useState(1);
  const status = query.get("status") === "true";
  const address = `/podium/v1/history?path=${encodeURIComponent(path)}&status=${status}&encoded=true`;
  const { value: pages, error } = useLoad(address, () => readPages<Page>(address, pageCount), { version: `${version} ${pageCount}` });
  if (!pages) return <Loading error={error} />;
  const [versions, next] = [pages.toReversed().flatMap((page) => page.versions), pages.at(-1)!.next];
  const gaps = (pages[0]!.gaps ?? []).filter((gap) => gap.until >= (versions[0]?.revision ?? 0));
  const more = (
    <>
      <label>
        <input type="checkbox" checked={status} onChange={(event) => go(withQuery({ status: event.currentTarget.checked ? "true" : "" }), true)} /> status too
      </label>
      {next > 0 && (
        <button type="button" onClick={() => setPageCount(pageCount + 1)}>
          Older versions
        </button>
      )}
      {!next && versions[0] && versions[0].revision > versions[0].created && <span class="quiet">Older versions are no longer recorded.</span>}
    </>
  );
  const newest = versions.at(-1);
  if (!newest || versions.length < 2) {
    return (
      <div class="row">
        <span class="quiet">No change is recorded.</span>
        {more}
        <GapNotes gaps={gaps} />
      </div>
    );
  }
  const to = versions.find((one) => String(one.revision) === query.get("to")) ?? (status ? newest : (findLastChange(versions) ?? newest));
  const from = versions.find((one) => String(one.revision) === query.get("from")) ?? versions[Math.max(0, versions.indexOf(to) - 1)]!;
  const choose = (name: string, chosen: Version) => (
    <label>
      {name}{" "}
      <select value={String(chosen.revision)} onChange={(event) => go(withQuery({ [name]: event.currentTarget.value }), true)}>
        {[...versions].reverse().map((one) => (
          <option key={one.revision} value={String(one.revision)}>
            {one.revision} · {writtenAt(one) && new Date(writtenAt(one)).toLocaleString()} · {one.deleted && "deleted by "}
            {one.by.split("/").at(-1)}
          </option>
        ))}
      </select>
    </label>
  );
  return (
    <section aria-label="History">
      <div class="row">
        {choose("from", from)}
        {choose("to", to)}
        <span class="quiet">
          {to.deleted ? "deleted" : "written"} <Age since={writtenAt(to)} /> ago by {to.by}
        </span>
        {more}
      </div>
      <GapNotes gaps={gaps} />
      <Versions id={`${from.revision} ${to.revision} ${status}`} load={async () => selectCompared(from.object, to.object, status)} />
    </section>
  );
}
