/** The YAML of an object, with a dry run before it is saved. Loaded only when it is opened. */

import { EditorState } from "@codemirror/state";
import { useRef, useState } from "preact/hooks";
import { ApiError } from "../api/http";
import { useLoad } from "../api/poll";
import { type Snapshot, mergeEdit, readSnapshot, replaceObject } from "../model/manifests";
import { Action, Dialog, Loading, Problem, messageOf } from "./common";
import { createFieldHelp } from "./completion";
import { useDraft } from "./drafts";
import { Difference, Text } from "./text";
import { renderWarnings } from "./values";

interface Properties {
  path: string;
  /** The latest version that the page knows. It can be older than the version in the editor. */
  resourceVersion: string;
  editable: boolean;
}

/** What the last action has to say. The next action, or a change of the text, removes it. */
interface Outcome {
  note?: string;
  warnings?: string[];
  error?: string;
  isOutdated?: boolean;
}

interface Conflict {
  latest: Snapshot;
  text: string;
  conflicts: string[];
}

export default function Editor(properties: Properties) {
  const { restored, keep } = useDraft<Snapshot>(properties.path.replace(/^\/api(s\/[^/]+)?\/[^/]+\/(namespaces\/(?=.+\/))?/, ""));
  const first = useRef(restored?.context);
  const { value, error } = useLoad(first.current ? "" : properties.path, () => readSnapshot(properties.path));
  first.current ??= value;
  if (!first.current) return <Loading error={error} />;
  return <LoadedEditor {...properties} first={first.current} firstText={restored?.text ?? first.current.text} keep={keep} />;
}

function LoadedEditor({ path, resourceVersion, editable, first, firstText, keep }: Properties & { first: Snapshot; firstText: string; keep: (text: string | null, base: Snapshot) => void }) {
  /** `base` is the version that the user sees and that a save names. `loads` counts the texts that replaced the user's. */
  const [{ base, loads }, setShown] = useState({ base: first, loads: 0 });
  const text = useRef(firstText);
  const [preview, setPreview] = useState<string | null>(null);
  const [conflict, setConflict] = useState<Conflict | null>(null);
  const [outcome, setOutcome] = useState<Outcome>({});
  const [isBusy, setBusy] = useState(false);
  const isOutdated = outcome.isOutdated || Number(resourceVersion) > Number(base.resourceVersion);

  const setText = (next: string, version = base) => {
    text.current = next;
    keep(next === version.text ? null : next, version);
  };
  const show = (version: Snapshot, next: string, result: Outcome) => {
    setText(next, version);
    setShown((old) => ({ base: version, loads: old.loads + 1 }));
    setPreview(null);
    setConflict(null);
    setOutcome(result);
  };
  const attempt = (work: () => Promise<void>) => async () => {
    setOutcome({});
    setBusy(true);
    try {
      await work();
    } catch (problem) {
      const isConflict = problem instanceof ApiError && problem.code === 409;
      setOutcome({ error: messageOf(problem) + (isConflict ? ". “Update” carries your changes over to the new version." : ""), isOutdated: isConflict });
    }
    setBusy(false);
  };
  /** Repeat `work` while the user types on, so that its result is that of the current text. */
  const withCurrentText = async <T,>(work: (text: string) => Promise<T>): Promise<T> => {
    const sent = text.current;
    const result = await work(sent);
    return sent === text.current ? result : withCurrentText(work);
  };

  const review = attempt(async () => {
    const { result, warnings } = await withCurrentText((current) => replaceObject(path, base, current, true));
    setPreview(result.text);
    setOutcome({ warnings });
  });
  const save = attempt(async () => {
    const { result, warnings } = await replaceObject(path, base, text.current, false);
    show(result, result.text, { note: "Saved.", warnings });
  });
  const showLatest = (latest: Snapshot, next: string) =>
    show(latest, next, { note: next === latest.text ? "This is the latest version." : "Your changes are now on top of the latest version." });
  const update = attempt(async () => {
    const latest = await readSnapshot(path);
    const merged = await withCurrentText(async (current) => (current === base.text ? { text: latest.text, conflicts: [] } : mergeEdit(base, current, latest)));
    if (merged.conflicts.length) setConflict({ latest, ...merged });
    else showLatest(latest, merged.text);
  });

  const reviewed = preview === base.text ? "This changes nothing." : "The server accepts this. What changes, with its defaults:";
  const status = isOutdated ? "The object has changed since." : preview !== null ? !outcome.error && reviewed : (outcome.note ?? (!editable && "Read-only."));
  const renderButton = (label: string, run: () => unknown, kind = "", isDisabled = false) => (
    <button key={label} type="button" class={kind} onClick={() => void run()} disabled={isBusy || isDisabled}>
      {label}
    </button>
  );
  return (
    <section aria-label={preview === null ? "YAML" : "Review"}>
      <div class="row">
        {preview === null
          ? [editable && renderButton("Review", review, "primary"), <Action run={() => navigator.clipboard.writeText(text.current)}>Copy</Action>]
          : [renderButton("Save", save, "primary", preview === base.text), renderButton("Back", () => (setPreview(null), setOutcome({})))]}
        {isOutdated && renderButton("Update", update)}
        <span class="quiet" role="status">
          {status}
        </span>
      </div>
      <Problem text={outcome.error ?? ""} />
      {renderWarnings(outcome.warnings)}
      {conflict && <ConflictDialog {...conflict} onChoose={(next) => showLatest(conflict.latest, next)} onClose={() => setConflict(null)} />}
      {preview === null ? (
        <Text
          value={text.current}
          version={`${loads} ${editable}`}
          extensions={[createFieldHelp(), EditorState.readOnly.of(!editable)]}
          onChange={(next) => (setText(next), setOutcome((old) => ({ isOutdated: old.isOutdated })))}
        />
      ) : (
        <Difference before={base.text} after={preview} />
      )}
    </section>
  );
}

function ConflictDialog({ latest, text, conflicts, onChoose, onClose }: Conflict & { onChoose: (text: string) => void; onClose: () => void }) {
  return (
    <Dialog title="Your changes conflict with the latest version" onClose={onClose}>
      <Problem text={`Somebody else has also changed ${conflicts.join(", ")}.`} />
      <p>If you keep your values, Review shows what they replace.</p>
      <div class="row end">
        <button type="button" onClick={onClose}>
          Cancel
        </button>
        <button type="button" class="danger" onClick={() => onChoose(latest.text)}>
          Discard all my changes
        </button>
        <button type="button" onClick={() => onChoose(text)}>
          Keep my values
        </button>
      </div>
    </Dialog>
  );
}
