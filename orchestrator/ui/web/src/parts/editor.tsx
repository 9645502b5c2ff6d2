/** The YAML of an object, with a dry run before it is saved. Loaded only when it is opened. */

import { yaml } from "@codemirror/lang-yaml";
import { unifiedMergeView } from "@codemirror/merge";
import { EditorState, type Extension } from "@codemirror/state";
import { EditorView, basicSetup } from "codemirror";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { parse, stringify } from "yaml";
import { ApiError, YAML, request } from "../api/http";
import type { Obj } from "../api/types";
import { difference, merged } from "../model/merge";
import { Problem, messageOf } from "./common";
import { createFieldHelp } from "./completion";

/** The object as text, without the bookkeeping of server-side apply. YAML 1.1 quotes texts such as "yes". */
export function textOf(item: Obj): string {
  const { managedFields: _, ...metadata } = item.metadata;
  return stringify({ apiVersion: item.apiVersion, kind: item.kind, ...item, metadata }, { version: "1.1", lineWidth: 0, aliasDuplicateObjects: false });
}

interface TextProperties {
  value: string;
  extensions: Extension[];
  onMake?: (view: EditorView) => void;
  /** The editor is made anew when this or the value changes. Changed `extensions` need a new version. */
  version?: string;
}

export function Text({ value, extensions, onMake, version = "" }: TextProperties) {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const state = EditorState.create({ doc: value, extensions: [basicSetup, yaml(), EditorView.contentAttributes.of({ "aria-label": "YAML" }), ...extensions] });
    const view = new EditorView({ state, parent: box.current! });
    onMake?.(view);
    return () => view.destroy();
  }, [value, version]);
  return <div class="editor" ref={box} />;
}

export default function Editor({ path, item, editable }: { path: string; item: Obj; editable: boolean }) {
  /** The version that the user began to edit. */
  const [base, setBase] = useState(item);
  const [draft, setDraft] = useState(() => textOf(item));
  const [preview, setPreview] = useState<{ before: string; after: string } | null>(null);
  const [error, setError] = useState("");
  const [note, setNote] = useState("");
  const view = useRef<EditorView | null>(null);
  const newer = item.metadata.resourceVersion !== base.metadata.resourceVersion;

  const put = (text: string, dryRun: boolean) =>
    request<Obj>(`${path}?fieldManager=podium-ui&fieldValidation=Strict${dryRun ? "&dryRun=All" : ""}`, { method: "PUT", body: text, type: YAML, repeatable: dryRun });

  const attempt = async (work: () => Promise<void>) => {
    setError("");
    setNote("");
    try {
      await work();
    } catch (problem) {
      const conflict = problem instanceof ApiError && problem.code === 409;
      setError(messageOf(problem) + (conflict ? " “Update” carries your changes over to the new version." : ""));
    }
  };
  const current = () => view.current?.state.doc.toString() ?? draft;
  const review = () =>
    attempt(async () => {
      let text, after;
      do {
        text = current();
        after = textOf(await put(text, true));
      } while (text !== current()); // The user has typed on during the dry run.
      setDraft(text);
      setPreview({ before: textOf(base), after });
    });
  const save = () =>
    attempt(async () => {
      const saved = await put(draft, false);
      setBase(saved);
      setDraft(textOf(saved));
      setPreview(null);
      setNote("Saved.");
    });
  const update = () =>
    attempt(async () => {
      const latest = await request<Obj>(path);
      const changes = difference(parse(textOf(base)), parse(current()));
      const next = changes === undefined ? latest : (merged(parse(textOf(latest)), changes) as unknown as Obj);
      setBase(latest);
      setDraft(textOf({ ...next, metadata: { ...next.metadata, resourceVersion: latest.metadata.resourceVersion } }));
      setPreview(null);
      setNote(changes === undefined ? "This is the latest version." : "Your changes are now on top of the latest version.");
    });

  if (preview) {
    return (
      <section aria-label="Review">
        <div class="row">
          <button type="button" class="primary" onClick={() => void save()} disabled={preview.before === preview.after}>
            Save
          </button>
          <button type="button" onClick={() => setPreview(null)}>
            Back
          </button>
          <span class="quiet">
            {preview.before === preview.after ? "This changes nothing." : "The server accepts this. What changes, with its defaults:"}
          </span>
        </div>
        <Problem text={error} />
        <Text
          value={preview.after}
          version="review"
          extensions={[EditorState.readOnly.of(true), unifiedMergeView({ original: preview.before, mergeControls: false, collapseUnchanged: {} })]}
        />
      </section>
    );
  }
  return (
    <section aria-label="YAML">
      <div class="row">
        {editable && (
          <button type="button" class="primary" onClick={() => void review()}>
            Review
          </button>
        )}
        <button type="button" onClick={() => void navigator.clipboard.writeText(current())}>
          Copy
        </button>
        {newer && (
          <button type="button" onClick={() => void update()}>
            Update
          </button>
        )}
        <span class="quiet" role="status">
          {note || (newer ? "The object has changed since." : editable ? "" : "Read-only.")}
        </span>
      </div>
      <Problem text={error} />
      <Text value={draft} version={String(editable)} extensions={[createFieldHelp(), EditorState.readOnly.of(!editable)]} onMake={(made) => (view.current = made)} />
    </section>
  );
}
