/** The frame of the page: navigation, namespace, connection and user. */

import { useEffect, useState } from "preact/hooks";
import { forgetAccess } from "./api/access";
import { closeFeeds, useConnectionLost, useFeed } from "./api/feed";
import { currentSession, logout, onSession } from "./api/http";
import { NAMESPACES, forgetKinds, pathOf } from "./api/kinds";
import { Link } from "./parts/common";
import { go, screen, usePlace, withQuery } from "./router";
import { Actors } from "./screens/actors";
import { Browse } from "./screens/browse";
import { Login } from "./screens/login";
import { Nodes } from "./screens/nodes";
import { Now } from "./screens/now";
import { ObjectScreen } from "./screens/object";
import { Timeline } from "./screens/timeline";
import { Workloads } from "./screens/workloads";

const SCREENS = { "": Now, workloads: Workloads, nodes: Nodes, timeline: Timeline, browse: Browse, actors: Actors, object: ObjectScreen };
const MENU: [string, string][] = [
  ["Now", ""],
  ["Workloads", "workloads"],
  ["Nodes", "nodes"],
  ["Timeline", "timeline"],
  ["All kinds", "browse"],
  ["Actors", "actors"],
];

export function App({ problem }: { problem: string }) {
  const [session, change] = useState(currentSession());
  useEffect(
    () =>
      onSession(() => {
        closeFeeds();
        forgetAccess();
        forgetKinds();
        change(currentSession());
      }),
    [],
  );
  return session ? <Frame key={session.token} user={session.user} /> : <Login problem={problem} />;
}

function Frame({ user }: { user: string }) {
  const { parts } = usePlace();
  const name = (parts[0] ?? "") as keyof typeof SCREENS;
  const Screen = SCREENS[name] ?? Now;
  return (
    <>
      <header class="frame">
        <Link to={screen()} class="home">
          Podium
        </Link>
        <nav aria-label="Screens">
          {MENU.map(([title, part]) => (
            <Link key={part} to={screen(...(part ? [part] : []))} aria-current={part === name ? "page" : undefined}>
              {title}
            </Link>
          ))}
        </nav>
        <Namespace />
        <span class="user" title={`Logged in as ${user}`}>
          {user}
        </span>
        <button type="button" onClick={() => logout().catch(() => {})}>
          Log out
        </button>
      </header>
      <Lost />
      <Screen />
    </>
  );
}

function Lost() {
  return useConnectionLost() ? (
    <p class="lost" role="alert">
      The server does not answer. What you see may be old; the page tries again by itself.
    </p>
  ) : null;
}

function Namespace() {
  const { query } = usePlace();
  const feed = useFeed(pathOf(NAMESPACES));
  const current = query.get("ns") ?? "";
  const names = (feed?.items ?? []).map((item) => item.metadata.name);
  if (feed?.state === "refused") {
    return (
      <input
        aria-label="Namespace"
        placeholder="namespace"
        value={current}
        onChange={(event) => go(withQuery({ ns: event.currentTarget.value.trim() }))}
      />
    );
  }
  return (
    <select aria-label="Namespace" value={current} onChange={(event) => go(withQuery({ ns: event.currentTarget.value }))}>
      <option value="">all namespaces</option>
      {current && !names.includes(current) && <option>{current}</option>}
      {names.map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}
