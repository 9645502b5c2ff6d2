/** Small parts that every screen uses. */

import type { ComponentChildren, ComponentType } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { clusterTime, probeServer } from "../api/clock";
import type { Feed } from "../api/feed";
import { type ApiError, isUnreachable } from "../api/http";
import { useLoad } from "../api/poll";
import { useStore } from "../api/store";
import type { Health } from "../model/health";
import { age, count } from "../model/text";
import { go } from "../router";

/** The age of a moment by the cluster's clock, which grows as one looks. */
export function Age({ since }: { since: string | undefined }) {
  const now = useStore(clusterTime);
  return (
    <time dateTime={since} title={since && new Date(since).toLocaleString()}>
      {now !== undefined && age(since, now)}
    </time>
  );
}

/** A link within the page. */
export function Link({ to, children, ...rest }: { to: string; children: ComponentChildren; class?: string; "aria-current"?: "page" | undefined }) {
  const follow = (event: MouseEvent) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey || event.button) return;
    event.preventDefault();
    go(to);
  };
  return (
    <a href={to} onClick={follow} {...rest}>
      {children}
    </a>
  );
}

export function Badge({ health }: { health: Health }) {
  return (
    <span class={`badge ${health.level}`} title={health.message}>
      {health.word}
    </span>
  );
}

export function Problem({ text }: { text: string }) {
  return text ? (
    <p class="problem" role="alert">
      {text}
    </p>
  ) : null;
}

const ALTERNATIVES = new Intl.ListFormat("en-GB", { type: "disjunction" });

/** Say that the user may not list the collections at the API paths `paths`. */
export function describeForbidden(paths: string[]): string {
  const resources = new Set(paths.map((path) => path.slice(path.lastIndexOf("/") + 1)));
  const namespaces = new Set(paths.map((path) => /\/namespaces\/([^/]+)\//.exec(path)?.[1]));
  const [namespace] = namespaces;
  const scope = namespaces.size > 1 ? "" : namespace ? ` in the namespace ${decodeURIComponent(namespace)}` : " across the cluster";
  return `You do not have permission to list ${ALTERNATIVES.format(resources)}${scope}.`;
}

/** Says which of the lists are refused or cut short, so that neither looks like a complete list. */
export function Refusal({ feeds }: { feeds: (Feed | null)[] }) {
  const refused = feeds.filter((feed): feed is Feed => feed?.state === "refused");
  const truncated = feeds.find((feed) => feed?.truncated);
  const forbiddenPaths = refused.filter((feed) => feed.forbidden).map((feed) => feed.path);
  return (
    <>
      {forbiddenPaths.length > 0 && <p class="refusal">{describeForbidden(forbiddenPaths)}</p>}
      <Problem text={refused.find((feed) => !feed.forbidden)?.error ?? ""} />
      {truncated && <p class="refusal">Only the first {count(truncated.items.length)} {truncated.path.split("/").at(-1)} are shown, searched and sorted.</p>}
      {feeds.some((feed) => feed?.isPartlyLoaded) && <p class="refusal">The rest of the list is still loading.</p>}
    </>
  );
}

export function messageOf(problem: unknown): string {
  return problem instanceof Error ? problem.message : String(problem);
}

export function Dialog({ title, children, onClose }: { title: string; children: ComponentChildren; onClose: () => void }) {
  const element = useRef<HTMLDialogElement>(null);
  useEffect(() => {
    element.current?.showModal();
  }, []);
  return (
    <dialog ref={element} aria-label={title} onClose={onClose}>
      <h2>{title}</h2>
      {children}
    </dialog>
  );
}

export function Tabs({ tabs, current, to }: { tabs: string[]; current: string; to: (tab: string) => string }) {
  return (
    <nav class="tabs" aria-label="Views of this object">
      {tabs.map((tab) => (
        <Link key={tab} to={to(tab)} aria-current={tab === current ? "page" : undefined}>
          {tab}
        </Link>
      ))}
    </nav>
  );
}

/** Without a `level`, a full bar is a warning. */
export function Bar({ share, label, level = share > 0.9 ? "bad" : share > 0.7 ? "busy" : "good" }: { share: number; label: string; level?: string }) {
  return (
    <span class="bar" role="img" aria-label={label} title={label}>
      <span class={level} style={{ width: `${Math.min(100, Math.round(share * 100))}%` }} />
    </span>
  );
}

/** Stands in for a value that is not loaded: it is on its way, the server is unreachable, or `error` says why not. */
export function Loading({ error }: { error?: ApiError }) {
  const isWaiting = useStore(isUnreachable);
  if (error?.code === 403) return <p class="refusal">You do not have permission: {error.message}</p>;
  if (error && error.code !== 0) return <Problem text={error.message} />;
  return <p class="quiet">{isWaiting ? "Waiting for the server…" : "Loading…"}</p>;
}

function NotLoaded() {
  return <Problem text="This part of the page could not be loaded, perhaps because Podium was upgraded. Reload the page." />;
}

/** A part that is loaded when it is first shown. Browsers never repeat a failed import, so it waits for the server. */
export function useLoaded<P>(load: () => Promise<{ default: ComponentType<P> }>): ComponentType<P> | null {
  const loadPart = async () => {
    await probeServer();
    return load().catch(() => ({ default: NotLoaded }));
  };
  const part = useRef<ComponentType<P> | null>(null);
  const { value } = useLoad(part.current ? "" : "part", loadPart);
  return (part.current ??= value?.default ?? null);
}
