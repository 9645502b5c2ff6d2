/** The Events of a namespace or of the cluster, newest first. */

import { useFeed } from "../api/feed";
import { EVENTS, pathOf } from "../api/kinds";
import type { Obj } from "../api/types";
import { buildFieldQuery } from "../model/selectors";
import { containsWords, splitWords } from "../model/text";
import { Loading, Refusal } from "../parts/common";
import { EventList } from "../parts/events";
import { Search } from "../parts/search";
import { go, usePlace, withQuery } from "../router";

function matchesWords(event: Obj, words: string[]): boolean {
  const { kind, namespace, name } = event["involvedObject"] ?? {};
  return containsWords([kind, namespace, name, event["reason"], event["message"]].join(" "), words);
}

export function EventsScreen() {
  const { query } = usePlace();
  const namespace = query.get("ns") ?? "";
  const onlyWarnings = query.has("warnings");
  const feed = useFeed(pathOf(EVENTS, namespace), onlyWarnings ? buildFieldQuery("type=Warning") : "")!;
  const words = splitWords(query.get("q"));
  const events = feed.items.filter((event) => matchesWords(event, words));
  const list = <EventList events={events} showObjects empty={words.length || onlyWarnings ? "No Event matches." : "There were no Events in the last hour."} />;
  return (
    <main>
      <h1>Events</h1>
      <div class="row filters">
        <Search label="Search Events" />
        <label>
          <input type="checkbox" checked={onlyWarnings} onChange={(event) => go(withQuery({ warnings: event.currentTarget.checked ? "true" : "" }), true)} /> Only warnings
        </label>
      </div>
      <Refusal feeds={[feed]} />
      {feed.truncated && <p class="quiet">Choose a namespace or only warnings to see the others.</p>}
      {feed.waiting ? <Loading /> : feed.state !== "refused" && list}
    </main>
  );
}
