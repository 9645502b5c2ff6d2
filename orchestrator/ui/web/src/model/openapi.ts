/** Finds schemas in the OpenAPI document of an API group. `schemas` are the document's schemas by name. */

import type { Kind } from "../api/kinds";
import type { Fields } from "../api/types";

type KindName = Pick<Kind, "group" | "version" | "kind">;

export function getOpenApiPath({ group, version }: KindName): string {
  return `/openapi/v3/${group ? `apis/${group}` : "api"}/${version}`;
}

export function resolveSchema(schema: Fields | undefined, schemas: Fields): Fields {
  const reference: string | undefined = schema?.$ref ?? schema?.allOf?.[0]?.$ref;
  return { ...(reference && schemas[reference.split("/").at(-1)!]), ...schema };
}

export function findKindSchema(schemas: Fields, { group, version, kind }: KindName): Fields | undefined {
  return Object.values<Fields>(schemas).find((schema) =>
    schema["x-kubernetes-group-version-kind"]?.some((entry: Fields) => entry.group === group && entry.version === version && entry.kind === kind),
  );
}

/** The schema at `path` below `root`, where null stands for an item of a list. It is empty for an unknown field. */
export function findFieldSchema(root: Fields, path: (string | null)[], schemas: Fields): Fields {
  return path.reduce((schema, field) => resolveSchema(field === null ? schema.items : (schema.properties?.[field] ?? schema.additionalProperties), schemas), root);
}

export function formatType(schema: Fields, schemas: Fields): string {
  if (schema.type === "array") return `[]${formatType(resolveSchema(schema.items, schemas), schemas)}`;
  if (schema["x-kubernetes-int-or-string"] || schema.format === "int-or-string") return "integer or string";
  return schema.type ?? schema.oneOf?.map((choice: Fields) => choice.type).join(" or ") ?? "";
}
