/** Lists of Events, newest first. */

import { useState } from "preact/hooks";
import { useFeed } from "../api/feed";
import { EVENTS, pathOf } from "../api/kinds";
import type { Obj } from "../api/types";
import { buildFieldQuery } from "../model/selectors";
import { Age, Loading, Refusal } from "./common";
import { renderReference } from "./values";

const PAGE_SIZE = 100;

export function getLastSeen(event: Obj): string {
  return event["series"]?.lastObservedTime ?? event["lastTimestamp"] ?? event["eventTime"] ?? event.metadata.creationTimestamp ?? "";
}

export function countOccurrences(event: Obj): number {
  return event["series"]?.count ?? event["count"] ?? event["deprecatedCount"] ?? 1;
}

function EventEntry({ event, showObject }: { event: Obj; showObject: boolean }) {
  const subject = event["involvedObject"];
  return (
    <li class={event["type"] === "Warning" ? "warning" : ""}>
      <span class="when">
        <Age since={getLastSeen(event)} />
      </span>
      <div>
        {showObject && (
          <div>
            {renderReference(subject)} {subject?.namespace && <span class="quiet">in {subject.namespace}</span>}
          </div>
        )}
        <strong>{event["reason"]}</strong> {event["message"]}
        {countOccurrences(event) > 1 && <span class="quiet"> ×{countOccurrences(event)}</span>}
      </div>
    </li>
  );
}

export function EventList({ events, empty, showObjects = false }: { events: Obj[]; empty: string; showObjects?: boolean }) {
  const [limit, setLimit] = useState(PAGE_SIZE);
  if (!events.length) return <p class="quiet">{empty}</p>;
  const newestFirst = events.map((event) => ({ event, time: Date.parse(getLastSeen(event)) })).sort((a, b) => b.time - a.time);
  return (
    <>
      <ul class="events" aria-label="Events">
        {newestFirst.slice(0, limit).map(({ event }) => (
          <EventEntry key={event.metadata.uid} event={event} showObject={showObjects} />
        ))}
      </ul>
      {events.length > limit && (
        <p>
          <button type="button" onClick={() => setLimit(limit + PAGE_SIZE)}>
            Show older Events
          </button>
        </p>
      )}
    </>
  );
}

export function Events({ item }: { item: Obj }) {
  // Events about objects without a namespace are kept in "default".
  const feed = useFeed(pathOf(EVENTS, item.metadata.namespace ?? "default"), buildFieldQuery(`involvedObject.uid=${item.metadata.uid}`))!;
  if (feed.waiting) return <Loading />;
  if (feed.state === "refused") return <Refusal feeds={[feed]} />;
  return <EventList events={feed.items} empty="There were no Events in the last hour." />;
}
