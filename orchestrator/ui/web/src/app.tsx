/** The frame of the page: navigation, namespace, connection and user. */

import { useEffect } from "preact/hooks";
import { forgetAccess, useCanCreate } from "./api/access";
import { lastContact } from "./api/clock";
import { closeFeeds, useConnectionLost, useFeed } from "./api/feed";
import { type Session, isUnreachable, logout, session, sessionProblem } from "./api/http";
import { CLAIMS, CONFIGMAPS, INGRESSES, type Kind, NAMESPACES, PODS, SECRETS, SERVICES, forgetKinds, pathOf } from "./api/kinds";
import { useStore } from "./api/store";
import { listRunningDrains, useDrains } from "./model/drain";
import { Action } from "./parts/button";
import { Link, Problem } from "./parts/common";
import { Drafts } from "./parts/drafts";
import { Drains } from "./parts/drain";
import { go, screen, usePlace, withQuery } from "./router";
import { Actors } from "./screens/actors";
import { Browse } from "./screens/browse";
import { Create } from "./screens/create";
import { EventsScreen } from "./screens/events";
import { Login } from "./screens/login";
import { MapScreen } from "./screens/map";
import { Nodes } from "./screens/nodes";
import { Now } from "./screens/now";
import { ObjectScreen } from "./screens/object";
import { Timeline } from "./screens/timeline";
import { Workloads } from "./screens/workloads";

const SCREENS = {
  "": Now,
  map: MapScreen,
  workloads: Workloads,
  nodes: Nodes,
  events: EventsScreen,
  timeline: Timeline,
  browse: Browse,
  actors: Actors,
  create: Create,
  object: ObjectScreen,
};

const buildListPath = ({ group, version, resource }: Kind) => ["browse", group || "-", version, resource];

/** The entries of the navigation, with the parts of their addresses. */
const MENU: [title: string, path: string[]][] = [
  ["Now", []],
  ["Map", ["map"]],
  ["Workloads", ["workloads"]],
  ["Pods", buildListPath(PODS)],
  ["Services", buildListPath(SERVICES)],
  ["Ingresses", buildListPath(INGRESSES)],
  ["ConfigMaps", buildListPath(CONFIGMAPS)],
  ["Secrets", buildListPath(SECRETS)],
  ["Claims", buildListPath(CLAIMS)],
  ["Nodes", ["nodes"]],
  ["Events", ["events"]],
  ["Timeline", ["timeline"]],
  ["All kinds", ["browse"]],
  ["Actors", ["actors"]],
];

const WORKLOAD_RESOURCES = ["deployments", "statefulsets", "daemonsets", "replicasets", "cronjobs", "jobs"];

/** The title of the first entry of the navigation that contains the current screen. An object belongs to its list. */
function findMenuTitle(parts: string[]): string | undefined {
  const [screenName, group, version = "", resource = ""] = parts;
  if (screenName === "object") {
    if (WORKLOAD_RESOURCES.includes(resource)) return "Workloads";
    return findMenuTitle(group === "-" && ["nodes", "events"].includes(resource) ? [resource] : ["browse", group ?? "", version, resource]);
  }
  return MENU.find(([, path]) => (path.length ? path.every((part, index) => part === parts[index]) : !parts.length))?.[0];
}

session.listen(() => {
  closeFeeds();
  forgetAccess();
  forgetKinds();
});

export function App() {
  const current = useStore(session);
  return current ? <Frame key={current.token} session={current} /> : <Login />;
}

function Frame({ session: { user, cluster } }: { session: Session }) {
  const { parts, query } = usePlace();
  const Screen = SCREENS[(parts[0] ?? "") as keyof typeof SCREENS] ?? Now;
  const menuTitle = findMenuTitle(parts);
  const clusterName = cluster || location.host;
  const canCreate = useCanCreate(query.get("ns") || "default");
  const isDraining = listRunningDrains(useDrains()).length > 0;
  const title = [parts[0] === "object" ? parts.at(-1) : menuTitle, clusterName, "Podium"].filter(Boolean).join(" · ");
  useEffect(() => {
    document.title = title;
    return () => void (document.title = "Podium");
  }, [title]);
  return (
    <>
      <header class="frame">
        <Link to={screen()} class="home">
          Podium
        </Link>
        <span class="cluster" data-testid="cluster">
          <span class="quiet">Cluster</span> {clusterName}
        </span>
        <Namespace />
        {canCreate && (
          <Link to={screen("create")} class="button">
            Create
          </Link>
        )}
        <span class="user" title={`Logged in as ${user}`}>
          {user}
        </span>
        <Action run={logout} confirm={isDraining ? "Log out, and stop the running drain?" : undefined}>
          Log out
        </Action>
      </header>
      <Lost />
      <Problem text={useStore(sessionProblem)} />
      <Drains />
      <Drafts />
      {parts[0] !== "object" && !query.get("ns") && <NamespaceHint />}
      <div class="body">
        <nav class="menu" aria-label="Screens">
          {MENU.map(([entryTitle, path]) => (
            <Link key={entryTitle} to={screen(...path)} aria-current={entryTitle === menuTitle ? "page" : undefined}>
              {entryTitle}
            </Link>
          ))}
        </nav>
        <Screen />
      </div>
    </>
  );
}

function Lost() {
  const isSilent = useStore(isUnreachable);
  return useConnectionLost() ? (
    <p class="lost stale" role="alert">
      The server does not answer. What you see is stale{isSilent && `: the last contact was at ${lastContact.toLocaleTimeString()}`}. The page tries again by itself.
    </p>
  ) : null;
}

function NamespaceHint() {
  const feed = useFeed(pathOf(NAMESPACES));
  return feed?.forbidden ? <p class="lost">You may not list namespaces. If your permissions apply to one namespace, enter its name above.</p> : null;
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
