/** Label selectors. Pure. */

import type { Obj } from "../api/types";

interface Requirement {
  key: string;
  operator: string;
  values?: string[];
}

export interface Selector {
  matchLabels?: Record<string, string>;
  matchExpressions?: Requirement[];
}

function listRequirements(selector: Selector): Requirement[] {
  const equalities = Object.entries(selector.matchLabels ?? {}).map(([key, value]) => ({ key, operator: "Equals", values: [value] }));
  return [...equalities, ...(selector.matchExpressions ?? [])];
}

/** The requirements of a selector in the syntax of `kubectl get -l`. */
export function formatRequirements(selector: Selector | undefined): string[] {
  return listRequirements(selector ?? {}).map(({ key, operator, values = [] }) => {
    if (operator === "Equals") return `${key}=${values[0]}`;
    if (operator === "Exists") return key;
    if (operator === "DoesNotExist") return `!${key}`;
    return `${key} ${operator === "In" ? "in" : "notin"} (${values.join(",")})`;
  });
}

/** An empty selector matches everything, and a missing selector matches nothing. */
export function matchesLabels(selector: Selector | undefined, labels: Record<string, string> = {}): boolean {
  if (!selector) return false;
  return listRequirements(selector).every(({ key, operator, values = [] }) => {
    const isPresent = Object.hasOwn(labels, key);
    if (operator === "Exists" || operator === "DoesNotExist") return isPresent === (operator === "Exists");
    return (isPresent && values.includes(labels[key]!)) !== (operator === "NotIn");
  });
}

/** The selector with which an object of the built-in kind `kindName` chooses its pods. */
export function getPodSelector(kindName: string, item: Obj): Selector | undefined {
  if (kindName === "NetworkPolicy") return item.spec?.podSelector ?? {};
  const selector = item.spec?.selector;
  if (kindName !== "Service" && kindName !== "ReplicationController") return selector;
  return Object.keys(selector ?? {}).length ? { matchLabels: selector } : undefined;
}

export function buildLabelQuery(selector: Selector): string {
  return `&labelSelector=${encodeURIComponent(formatRequirements(selector).join(","))}`;
}

export function buildFieldQuery(selector: string): string {
  return `&fieldSelector=${encodeURIComponent(selector)}`;
}

/** The query that selects the object `name`. The name of a role, for example, may contain a comma. */
export function buildNameQuery(name: string): string {
  return buildFieldQuery(`metadata.name=${name.replace(/[\\,=]/g, "\\$&")}`);
}
