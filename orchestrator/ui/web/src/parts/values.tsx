/** Values inside overviews and tables. Every text from the cluster is rendered as text, never as markup. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { clusterTime } from "../api/clock";
import { useKinds } from "../api/kinds";
import { useStore } from "../api/store";
import { type Selector, formatRequirements } from "../model/selectors";
import { count, formatQuantity } from "../model/text";
import { objectAddress } from "../router";
import { Age, Link } from "./common";

const MAX_LISTED = 12;
const MAX_TEXT_LENGTH = 200;
/** The page learns the cluster's time a little late. */
const CLOCK_LAG_MS = 2000;

interface Target {
  kind: string;
  name: string | undefined;
  namespace?: string;
  /** Without a group, the first kind with this name is meant. Discovery lists the built-in kinds first. */
  group?: string;
  showKind?: boolean;
}

/** A link to an object, or only its name if the server does not serve its kind. */
export function ObjectLink({ kind, name, namespace, group, showKind }: Target) {
  const target = useKinds()?.find((served) => served.kind === kind && (group === undefined || served.group === group));
  const isLinked = target && name && (namespace || !target.namespaced);
  return (
    <span>
      {showKind && <span class="quiet">{kind} </span>}
      {isLinked ? <Link to={objectAddress(target, target.namespaced ? namespace : "", name)}>{name}</Link> : name}
    </span>
  );
}

export function renderLink(kind: string, name: string | undefined, namespace?: string): ComponentChildren {
  return name && <ObjectLink kind={kind} name={name} namespace={namespace} />;
}

/** Render a reference that has a `kind`, a `name` and possibly a group and a namespace. */
export function renderReference(reference: Record<string, string> | undefined, namespace?: string): ComponentChildren {
  if (!reference?.["name"]) return null;
  const { kind = "", name, apiVersion, apiGroup = reference["group"] } = reference;
  const group = apiVersion ? apiVersion.split("/").slice(0, -1).join() : apiGroup;
  return <ObjectLink kind={kind} name={name} namespace={reference["namespace"] ?? namespace} group={group} showKind />;
}

function List({ entries, layout }: { entries: ComponentChildren[]; layout: string }) {
  const [isExpanded, setExpanded] = useState(false);
  const shown = isExpanded ? entries : entries.slice(0, MAX_LISTED);
  return (
    <ul class={`values ${layout}`}>
      {shown.map((entry, index) => (
        <li key={index}>{entry}</li>
      ))}
      {shown.length < entries.length && (
        <li>
          <button type="button" class="plain" onClick={() => setExpanded(true)}>
            Show {count(entries.length - shown.length)} more
          </button>
        </li>
      )}
    </ul>
  );
}

/** Render the entries that are not empty, or nothing if there are none. */
export function renderList(entries: ComponentChildren[] | undefined, layout: "inline" | "lines" = "inline"): ComponentChildren {
  const present = (entries ?? []).filter(Boolean);
  return present.length > 0 && <List entries={present} layout={layout} />;
}

/** A text whose end is hidden until the user asks for it. */
export function LongText({ text }: { text: string }) {
  const [isExpanded, setExpanded] = useState(false);
  if (isExpanded || text.length <= MAX_TEXT_LENGTH) return <>{text}</>;
  return (
    <>
      {text.slice(0, MAX_TEXT_LENGTH)}…{" "}
      <button type="button" class="plain" onClick={() => setExpanded(true)}>
        Show all
      </button>
    </>
  );
}

export function renderChips(texts: string[] | undefined): ComponentChildren {
  return renderList(
    texts?.map((text) => (
      <code class="pair">
        <LongText text={text} />
      </code>
    )),
  );
}

export function renderPairs(pairs: Record<string, unknown> | undefined): ComponentChildren {
  return renderChips(Object.entries(pairs ?? {}).map(([key, value]) => `${key}=${value}`));
}

export function renderSelector(selector: Selector | undefined): ComponentChildren {
  return renderChips(formatRequirements(selector));
}

export function renderTime(timestamp: string | undefined): ComponentChildren {
  return timestamp ? <Time timestamp={timestamp} /> : null;
}

/** A moment, with its age once it is known to be in the past. */
function Time({ timestamp }: { timestamp: string }) {
  const now = useStore(clusterTime);
  const text = new Date(timestamp).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });
  return now === undefined || Date.parse(timestamp) > now + CLOCK_LAG_MS ? (
    <>{text}</>
  ) : (
    <>
      {text}{" "}
      <span class="quiet">
        (<Age since={timestamp} /> ago)
      </span>
    </>
  );
}

export function renderWarnings(warnings: string[] = []): ComponentChildren {
  return warnings.map((warning) => (
    <p key={warning} class="refusal" role="note">
      Warning: {warning}
    </p>
  ));
}

/** Format a resource list, such as the requests of a container. */
export function formatResources(resources: Record<string, string> | undefined): string {
  return Object.entries(resources ?? {})
    .map(([resource, amount]) => `${resource === "cpu" ? "CPU" : resource} ${formatQuantity(resource, amount)}`)
    .join(", ");
}
