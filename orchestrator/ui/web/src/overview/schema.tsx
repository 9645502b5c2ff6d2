/**
 * The overview of a kind that has no declared sections, such as a custom kind.
 *
 * The printer columns and the schema come from the Table API and from OpenAPI. Unlike the CustomResourceDefinition,
 * both are readable by every user who may read the object.
 */

import type { ComponentChildren } from "preact";
import { TABLE } from "../api/http";
import { pathOf } from "../api/kinds";
import { usePolled } from "../api/poll";
import type { Fields, Table } from "../api/types";
import { findKindSchema, getOpenApiPath, resolveSchema } from "../model/openapi";
import { formatCell } from "../model/text";
import type { Subject } from "../parts/pods";
import { LongText, renderChips, renderLink, renderReference, renderTime } from "../parts/values";
import { Details, Panel, type Row, type Section } from "./sections";

/** The fields that other parts of the screen show. */
const STANDARD_FIELDS = ["apiVersion", "kind", "metadata", "spec", "status"];
const REFERENCE_FIELDS = ["apiVersion", "apiGroup", "group", "kind", "name", "namespace", "uid"];
/** The kinds that fields refer to by convention, as in `secretName` or `configMapRef`. */
const KINDS_BY_FIELD: [RegExp, string][] = [
  [/secret(Name|Ref|KeyRef)$/i, "Secret"],
  [/configMap(Name|Ref|KeyRef)$/i, "ConfigMap"],
  [/^serviceAccount(Name|Ref)$/, "ServiceAccount"],
  [/^storageClassName$/, "StorageClass"],
  [/^nodeName$/, "Node"],
];

interface Scope {
  /** The schemas of the API group by name. */
  schemas: Fields;
  namespace?: string;
}

const isObject = (value: unknown): value is Fields => typeof value === "object" && value !== null;
const findReferredKind = (field: string) => KINDS_BY_FIELD.find(([pattern]) => pattern.test(field))?.[1];

function renderScalar(field: string, value: unknown, schema: Fields, scope: Scope): ComponentChildren {
  if (typeof value !== "string") return String(value);
  if (schema.format === "date-time" && Date.parse(value)) return renderTime(value);
  if (schema["x-kubernetes-int-or-string"] || ["cpu", "memory", "storage"].includes(field)) return formatCell(field, value);
  const referredKind = findReferredKind(field);
  return referredKind ? renderLink(referredKind, value, scope.namespace) : <LongText text={value} />;
}

function renderValue(field: string, value: unknown, schema: Fields, scope: Scope): ComponentChildren {
  if (!isObject(value)) return renderScalar(field, value, schema, scope);
  if (!Object.keys(value).length) return <span class="quiet">empty</span>;
  if (Array.isArray(value)) {
    if (!value.some(isObject)) return renderChips(value.map(String));
    return value.map((entry) => <div class="entry">{renderValue(field, entry, resolveSchema(schema.items, scope.schemas), scope)}</div>);
  }
  const kind = value.kind ?? findReferredKind(field);
  const isReference = kind && value.name && REFERENCE_FIELDS.every((name) => ["string", "undefined"].includes(typeof value[name]));
  if (!isReference) return <FieldTree value={value} schema={schema} scope={scope} />;
  return (
    <>
      {renderReference({ ...value, kind }, scope.namespace)}
      <FieldTree value={omitFields(value, REFERENCE_FIELDS)} schema={schema} scope={scope} />
    </>
  );
}

function omitFields(value: Fields, names: string[]): Fields {
  return Object.fromEntries(Object.entries(value).filter(([name]) => !names.includes(name)));
}

/** The fields of an object, each with the first sentence of its description. */
function FieldTree({ value, schema, scope }: { value: Fields; schema: Fields; scope: Scope }) {
  return (
    <dl class="details fields">
      {Object.entries(value).map(([field, content]) => {
        const fieldSchema = resolveSchema(schema.properties?.[field] ?? schema.additionalProperties, scope.schemas);
        const description: string = schema.properties?.[field] ? (fieldSchema.description ?? "") : "";
        const summary = description && <small title={description}>{description.split(/(?<=\.)\s+(?=[A-Z])|\n\n/)[0]}</small>;
        return (
          <>
            <dt>{field}</dt>
            <dd>
              {isObject(content) && summary}
              {renderValue(field, content, fieldSchema, scope)}
              {!isObject(content) && summary}
            </dd>
          </>
        );
      })}
    </dl>
  );
}

function PrinterColumns({ kind, item }: Subject) {
  const { namespace, name, resourceVersion } = item.metadata;
  const { value: table } = usePolled<Table>(pathOf(kind, namespace, name), { accept: TABLE, version: resourceVersion });
  const rows = (table?.columnDefinitions ?? [])
    .map((column, index): Row => [column.name, formatCell(column.name, table?.rows?.[0]?.cells[index])])
    .filter(([label, text]) => text && !["Name", "Age", "Created At"].includes(label));
  return rows.length ? (
    <Panel title="Summary" isWide>
      <Details rows={rows} />
    </Panel>
  ) : null;
}

function SchemaFields({ kind, item }: Subject) {
  const { value: document } = usePolled<Fields>(getOpenApiPath(kind));
  const scope = { schemas: document?.components?.schemas ?? {}, namespace: item.metadata.namespace };
  const schema = findKindSchema(scope.schemas, kind) ?? {};
  const status = isObject(item.status) && Array.isArray(item.status.conditions) ? omitFields(item.status, ["conditions"]) : item.status;
  const parts: [string, unknown, Fields][] = [
    ["Spec", item.spec, resolveSchema(schema.properties?.spec, scope.schemas)],
    ["Status", status, resolveSchema(schema.properties?.status, scope.schemas)],
    ["Fields", omitFields(item, STANDARD_FIELDS), schema],
  ];
  const present = parts.filter(([, value]) => (isObject(value) ? Object.keys(value).length : value !== undefined));
  return (
    <>
      {present.map(([title, value, partSchema]) => (
        <Panel key={title} title={title} isWide>
          {renderValue("", value, partSchema, scope)}
        </Panel>
      ))}
      {!present.length && <p class="quiet full">This {kind.kind} has only metadata.</p>}
    </>
  );
}

export const SCHEMA_SECTIONS: Section[] = [PrinterColumns, SchemaFields];
