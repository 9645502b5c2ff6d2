/**
 * The overview of an object.
 *
 * `OVERVIEWS` lists the sections of each built-in kind, and `sections.tsx` has the building blocks. Every other kind,
 * including custom kinds, gets its sections from its printer columns and its schema.
 */

import type { ComponentChildren } from "preact";
import { useErrorBoundary } from "preact/hooks";
import { type Kind, getBuiltInName } from "../api/kinds";
import type { Condition, Obj } from "../api/types";
import { formatCell } from "../model/text";
import { Age, Problem, messageOf } from "../parts/common";
import type { Subject } from "../parts/pods";
import { renderChips, renderList, renderPairs, renderReference } from "../parts/values";
import { ACCESS_OVERVIEWS } from "./access";
import { CLUSTER_OVERVIEWS } from "./cluster";
import { NETWORK_OVERVIEWS } from "./network";
import { SCHEMA_SECTIONS } from "./schema";
import { type Overviews, defineFields, defineTable } from "./sections";
import { STORAGE_OVERVIEWS } from "./storage";
import { WORKLOAD_OVERVIEWS } from "./workloads";

const OVERVIEWS: Overviews = { ...WORKLOAD_OVERVIEWS, ...NETWORK_OVERVIEWS, ...STORAGE_OVERVIEWS, ...ACCESS_OVERVIEWS, ...CLUSTER_OVERVIEWS };
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

/** kubectl and other tools keep a JSON copy of the manifest in an annotation. The copy of a Secret contains its values. */
function omitManifestCopies(item: Obj, kind: Kind): Record<string, string> {
  const isCopy = (key: string, value: string) => key === LAST_APPLIED || (getBuiltInName(kind) === "Secret" && value.trimStart().startsWith("{"));
  return Object.fromEntries(Object.entries(item.metadata.annotations ?? {}).filter(([key, value]) => !isCopy(key, value)));
}

const COMMON_SECTIONS = [
  defineTable("Conditions", ({ status }) =>
    (Array.isArray(status?.conditions) ? status.conditions : []).map((condition: Condition) => ({
      // The schema of a custom kind can give these fields any type.
      Condition: formatCell("", condition.type),
      Status: formatCell("", condition.status),
      Reason: formatCell("", condition.reason),
      Message: formatCell("", condition.message),
      Changed: condition.lastTransitionTime && <Age since={condition.lastTransitionTime} />,
    })),
  ),
  defineFields("Metadata", (item, kind) => ({
    Owners: renderList(item.metadata.ownerReferences?.map(({ apiVersion, kind, name }) => renderReference({ apiVersion, kind, name }, item.metadata.namespace))),
    Labels: renderPairs(item.metadata.labels),
    Annotations: renderPairs(omitManifestCopies(item, kind)),
    Finalizers: renderChips(item.metadata.finalizers),
  })),
];

/** Keeps the other sections visible if an object has a shape that one section does not expect. */
function SectionBoundary({ children }: { children: ComponentChildren }) {
  const [error] = useErrorBoundary();
  return error ? <Problem text={`A section cannot be shown (${messageOf(error)}). The YAML tab has the whole object.`} /> : <>{children}</>;
}

export function Overview(subject: Subject) {
  const sections = [...(OVERVIEWS[getBuiltInName(subject.kind)] ?? SCHEMA_SECTIONS), ...COMMON_SECTIONS];
  return (
    <div class="panels">
      {sections.map((Section, index) => (
        <SectionBoundary key={index}>
          <Section {...subject} />
        </SectionBoundary>
      ))}
    </div>
  );
}
