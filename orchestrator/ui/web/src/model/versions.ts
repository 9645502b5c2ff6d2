/** Tells the changes that somebody has made to an object from the bookkeeping that follows them. */

import { isSameJson } from "../api/json";
import type { Obj } from "../api/types";

const REVISION_ANNOTATIONS = "deployment.kubernetes.io/";

/** An object without its status, its counters, and the annotations in which Deployments number their revisions. */
export function omitBookkeeping({ status: _status, metadata, ...rest }: Obj): Obj {
  const { resourceVersion: _version, generation: _generation, managedFields: _managers, annotations = {}, ...identity } = metadata;
  const kept = Object.entries(annotations).filter(([key]) => !key.startsWith(REVISION_ANNOTATIONS));
  return { ...rest, metadata: { ...identity, annotations: kept.length ? Object.fromEntries(kept) : undefined } };
}

/** Whether two versions differ only in bookkeeping. The items of a list have no `apiVersion` and no `kind`. */
export function hasSameContent(a: Obj, b: Obj): boolean {
  return isSameJson(omitBookkeeping({ ...a, apiVersion: "", kind: "" }), omitBookkeeping({ ...b, apiVersion: "", kind: "" }));
}
