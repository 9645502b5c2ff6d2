/** Completes and explains the fields of manifests from the cluster's OpenAPI documents. */

import { type Completion, type CompletionContext, type CompletionResult, acceptCompletion, autocompletion, moveCompletionSelection, selectedCompletion } from "@codemirror/autocomplete";
import type { Extension } from "@codemirror/state";
import { type EditorView, type Panel, keymap, showPanel } from "@codemirror/view";
import { isMap, isPair, isSeq, parseAllDocuments, visit } from "yaml";
import { request } from "../api/http";
import type { Fields } from "../api/types";
import { findFieldSchema, findKindSchema, formatType, getOpenApiPath, resolveSchema } from "../model/openapi";
import { type Place, listNames, listResourceKeys } from "./names";

/** Replaces the word that is being typed, so that the parser finds a scalar at the cursor. */
const PLACEHOLDER = "podiumCursor";
const API_VERSION = /^(?:([a-z0-9][a-z0-9.-]*)\/)?([a-z0-9-]+)$/;
/** The schema of a manifest whose kind is not known yet. */
const ANY_OBJECT = { required: ["apiVersion", "kind"], properties: { apiVersion: { type: "string" }, kind: { type: "string" }, metadata: { type: "object" } } };
const EXPLAIN_DELAY_MS = 150;
const HINT = "Move the cursor to a field to read its description. Ctrl+Space lists the possible fields or values.";

/** A key or a value in a manifest. */
interface Token extends Place {
  text: string;
  isKey: boolean;
  apiVersion: string;
  kind: string;
}

type LoadSchemas = (token: Token) => Promise<{ root: Fields; schemas: Fields }>;

function findToken(text: string, offset: number): Token | undefined {
  let token: Token | undefined;
  for (const manifest of parseAllDocuments(text, { uniqueKeys: false })) {
    visit(manifest, {
      Scalar(role, { range, value }, ancestors) {
        if (!range || offset < range[0] || offset > range[1]) return;
        token = {
          text: String(value),
          isKey: role === "key",
          path: ancestors.flatMap((node) => (isPair(node) ? [String(node.key)] : isSeq(node) ? [null] : [])),
          siblings: ancestors.findLast(isMap)?.toJSON() ?? {},
          namespace: String(manifest.getIn(["metadata", "namespace"]) ?? ""),
          apiVersion: String(manifest.get("apiVersion") ?? ""),
          kind: String(manifest.get("kind") ?? ""),
        };
      },
    });
  }
  return token;
}

/** Each editor has its own cache, so that the next editor sees a changed definition. Unknown kinds are not cached. */
function createSchemaLoader(): LoadSchemas {
  const documents = new Map<string, Promise<Fields | null>>();
  return async ({ apiVersion, kind }) => {
    const [, group = "", version] = API_VERSION.exec(apiVersion) ?? [];
    if (!version || !kind) return { root: {}, schemas: {} };
    const path = getOpenApiPath({ group, version, kind });
    if (!documents.has(path)) documents.set(path, request<Fields>(path).catch(() => null));
    const schemas = (await documents.get(path))?.components?.schemas ?? {};
    const root = findKindSchema(schemas, { group, version, kind });
    if (!root && (!Object.keys(schemas).length || group.includes("."))) documents.delete(path);
    return { root: root ?? {}, schemas };
  };
}

/** A word that is text to every reader of YAML, unlike `on` or `0o7`. */
const PLAIN_WORD = /^(?!(y|n|yes|no|on|off|true|false|null)$)[a-z][\w./-]*$/i;
const formatScalar = (value: unknown) => (typeof value === "string" && PLAIN_WORD.test(value) ? value : JSON.stringify(value));

function listValues(schema: Fields): Completion[] {
  const values: unknown[] = schema.enum ?? (schema.type === "boolean" ? [true, false] : []);
  return values.map((value) => ({ label: String(value), apply: formatScalar(value) }));
}

async function complete(load: LoadSchemas, getNamespace: () => string, context: CompletionContext): Promise<CompletionResult | null> {
  const { state, pos } = context;
  const from = context.matchBefore(/[\w./-]*/)!.from;
  if (!context.explicit && !/^\w/.test(state.sliceDoc(from, pos))) return null;
  const line = state.doc.lineAt(pos);
  const rest = state.sliceDoc(pos, line.to);
  const startsField = /^\s*(- +)*$/.test(state.sliceDoc(line.from, from)) && !rest.trim();
  const fillIn = (ending: string) => findToken(state.sliceDoc(0, from) + PLACEHOLDER + ending + state.sliceDoc(pos), from + 1);
  const token = fillIn(startsField ? ":" : "");
  if (token?.text !== PLACEHOLDER) return null;
  const { root, schemas } = await load(token);
  const schema = findFieldSchema(root.properties ? root : ANY_OBJECT, token.isKey ? token.path.slice(0, -1) : token.path, schemas);
  const resources = token.isKey && schema.additionalProperties ? listResourceKeys(token, findFieldSchema(root, token.path.slice(0, -2), schemas)) : [];
  const properties: Fields = { ...Object.fromEntries(resources.map((name) => [name, schema.additionalProperties])), ...schema.properties };
  const newLine = `\n${" ".repeat(from - line.from + 2)}`;
  const names = Object.keys(token.isKey ? properties : {}).filter((name) => !Object.hasOwn(token.siblings, name));
  const fields = names.map((name): Completion => {
    const field = resolveSchema(properties[name], schemas);
    const isRequired = schema.required?.includes(name);
    const opening = startsField && field.type === "object" ? newLine : startsField && field.type === "array" ? `${newLine}- ` : " ";
    return {
      label: name,
      apply: formatScalar(name) + (rest.startsWith(":") ? "" : `:${opening}`),
      detail: formatType(field, schemas) + (isRequired ? ", required" : ""),
      info: field.description,
      boost: isRequired ? 1 : 0,
    };
  });
  // An item of a list of strings looks like a key until its line is complete.
  const place = !token.isKey ? token : token.path.at(-2) === null && schema.type === "string" ? fillIn("") : undefined;
  const known = place ? await listNames({ ...place, namespace: place.namespace || getNamespace() }) : [];
  const values = known.map((completion) => ({ ...completion, apply: formatScalar(completion.label) }));
  return { from, options: [...fields, ...listValues(schema), ...values], validFor: /^[\w./-]*$/ };
}

/** The heading and the description of the field at the cursor. */
async function explain(load: LoadSchemas, { state }: EditorView): Promise<[string, string]> {
  const token = findToken(state.doc.toString(), state.selection.main.head);
  if (!token?.path.length) return ["", HINT];
  const { root, schemas } = await load(token);
  const path = token.path.slice(0, token.path.findLastIndex((field) => field !== null) + 1);
  const name = path.map((field) => (field === null ? "[]" : `.${field}`)).join("").slice(1);
  const [schema, parent] = [findFieldSchema(root, path, schemas), findFieldSchema(root, path.slice(0, -1), schemas)];
  if (!Object.keys(root).length) return [name, "No schema was found for this apiVersion and kind."];
  if (!Object.keys(schema).length) return [name, `The schema of ${token.kind} does not describe this field.`];
  const facts = [name, formatType(schema, schemas), parent.required?.includes(path.at(-1)) && "required", schema.enum?.join(" | ")];
  return [facts.filter(Boolean).join(" · "), schema.description ?? (parent.additionalProperties ? parent.description : "") ?? ""];
}

function createExplanationPanel(load: LoadSchemas, view: EditorView): Panel {
  const dom = Object.assign(document.createElement("section"), { className: "explanation", ariaLabel: "Field description", tabIndex: 0 });
  const [heading, description] = [document.createElement("strong"), new Text(HINT)];
  dom.append(heading, description);
  let timer = 0;
  const show = async () => {
    const started = timer;
    const texts = await explain(load, view);
    if (started === timer) [heading.textContent, description.data] = texts;
  };
  return {
    dom,
    update({ docChanged, selectionSet }) {
      if (!docChanged && !selectionSet) return;
      clearTimeout(timer);
      timer = window.setTimeout(() => void show(), EXPLAIN_DELAY_MS);
    },
    destroy: () => clearTimeout(timer),
  };
}

/** Accept the selected suggestion, or else the first one. */
function acceptSuggestion(view: EditorView): boolean {
  if (!selectedCompletion(view.state)) moveCompletionSelection(true)(view);
  return acceptCompletion(view);
}

/** `getNamespace` returns the namespace of a manifest that names none. */
export function createFieldHelp(getNamespace = () => "default"): Extension {
  const load = createSchemaLoader();
  return [
    // No suggestion is selected at first, so that Enter begins a new line.
    keymap.of([{ key: "Tab", run: acceptSuggestion }]),
    autocompletion({ icons: false, selectOnOpen: false, override: [(context) => (context.state.readOnly ? null : complete(load, getNamespace, context))] }),
    showPanel.of((view) => createExplanationPanel(load, view)),
  ];
}
