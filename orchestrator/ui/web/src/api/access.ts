/** What the user may do: controls for anything else are not offered. */

import { isTransient, request } from "./http";
import type { Kind } from "./kinds";
import { useLoad } from "./poll";

const KEPT_MS = 60_000;
const answers = new Map<string, { until: number; allowed: Promise<boolean> }>();

export function can(verb: string, kind: Kind, namespace = "", name = "", subresource = ""): Promise<boolean> {
  const asked = { verb, group: kind.group, resource: kind.resource, namespace, name, subresource };
  const key = JSON.stringify(asked);
  const known = answers.get(key);
  if (known && known.until > Date.now()) return known.allowed;
  const allowed = request<{ status: { allowed: boolean } }>("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", {
    method: "POST",
    body: { apiVersion: "authorization.k8s.io/v1", kind: "SelfSubjectAccessReview", spec: { resourceAttributes: asked } },
    repeatable: true,
  }).then(
    (review) => review.status.allowed,
    (problem: unknown) => {
      answers.delete(key);
      if (isTransient(problem)) throw problem;
      return false;
    },
  );
  answers.set(key, { until: Date.now() + KEPT_MS, allowed });
  return allowed;
}

export function forgetAccess(): void {
  answers.clear();
}

/** Undefined until the server has answered. */
export function useAccess(verb: string, kind: Kind, namespace = "", name = "", subresource = ""): boolean | undefined {
  const key = [verb, kind.group, kind.resource, namespace, name, subresource].join("/");
  return useLoad(key, () => can(verb, kind, namespace, name, subresource)).value;
}

/** False until the server has answered. */
export function useCan(...attributes: Parameters<typeof useAccess>): boolean {
  return useAccess(...attributes) ?? false;
}

interface Rules {
  incomplete: boolean;
  resourceRules: { verbs: string[]; apiGroups?: string[] }[] | null;
}

/** Every user may create reviews in these groups, which store nothing. */
const REVIEW_GROUPS = ["authentication.k8s.io", "authorization.k8s.io"];

function allowsCreation({ incomplete, resourceRules }: Rules): boolean {
  const creating = (resourceRules ?? []).filter(({ verbs }) => verbs.includes("create") || verbs.includes("*"));
  return incomplete || creating.some(({ apiGroups }) => apiGroups?.some((group) => !REVIEW_GROUPS.includes(group)));
}

/** Whether the user may create objects of any kind in a namespace. False until the server has answered. */
export function useCanCreate(namespace: string): boolean {
  const body = { apiVersion: "authorization.k8s.io/v1", kind: "SelfSubjectRulesReview", spec: { namespace } };
  const review = () => request<{ status: Rules }>("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", { method: "POST", body, repeatable: true });
  const { value, error } = useLoad(namespace, review);
  return value ? allowsCreation(value.status) : Boolean(error);
}
