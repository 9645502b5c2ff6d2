/** Keeps unsaved text while its editor is closed, and asks before the tab closes. It is never stored, because it can hold secrets. */

import { useLayoutEffect, useMemo } from "preact/hooks";
import { session } from "../api/http";
import { Store, useStore } from "../api/store";
import { Action } from "./button";
import { Link } from "./common";

interface Draft {
  title: string;
  address: string;
  user: string | undefined;
  text: string;
  /** What the editor needs to continue, such as the version that the user began to edit. */
  context: unknown;
}

const drafts = new Map<string, Draft>();
/** The keys of the drafts whose editors are closed. */
const closedKeys = new Store<string[]>([]);

addEventListener("beforeunload", (event) => drafts.size && event.preventDefault());

function unlist(key: string): void {
  closedKeys.set(closedKeys.value.filter((other) => other !== key));
}

/** The draft that the user left in the editor `id`, and a function that replaces it. A text of null removes it. */
export function useDraft<Context>(title: string, id = title) {
  const user = session.value?.user;
  const key = JSON.stringify([user, id]);
  useLayoutEffect(() => {
    unlist(key);
    return () => void (drafts.has(key) && closedKeys.set([...closedKeys.value, key]));
  }, [key]);
  const restored = useMemo(() => drafts.get(key) as { text: string; context: Context } | undefined, [key]);
  const address = location.pathname + location.search;
  const keep = (text: string | null, context: Context) => {
    if (text !== null) return void drafts.set(key, { title, address, user, text, context });
    if (drafts.delete(key) && closedKeys.value.includes(key)) unlist(key);
  };
  return { restored, keep };
}

/** Lists the user's drafts whose editors are closed. */
export function Drafts() {
  const rows = useStore(closedKeys).map((key) => {
    const { title, address, user, text } = drafts.get(key)!;
    const discard = async () => {
      drafts.delete(key);
      unlist(key);
    };
    return (
      user === session.value?.user && (
        <div key={key} class="row lost" role="group" aria-label="Unsaved text">
          <span>
            You have <Link to={address}>unsaved text</Link> for {title}.
          </span>
          <Action run={() => navigator.clipboard.writeText(text)}>Copy it</Action>
          <Action run={discard} confirm={`Discard the unsaved text for ${title}?`}>
            Discard
          </Action>
        </div>
      )
    );
  });
  return <>{rows}</>;
}
