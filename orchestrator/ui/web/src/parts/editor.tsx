/** The YAML of an object, with a dry run before it is saved. Loaded only when it is opened. */

import { EditorState } from "@codemirror/state";
import { useRef, useState } from "preact/hooks";
import { isResultUnknown } from "../api/http";
import { useLoad } from "../api/poll";
import type { Obj } from "../api/types";
import { type Replacement, type Snapshot, hasChangedSince, isConflict, mergeEdit, readSnapshot, replaceObject } from "../model/manifests";
import { Action, Button } from "./button";
import { Dialog, Loading, Problem, messageOf } from "./common";
import { createFieldHelp } from "./completion";
import { useDraft } from "./drafts";
import { Difference, Text } from "./text";
import { renderWarnings } from "./values";

interface Properties {
  path: string;
  /** Names the object in the list of unsaved texts. */
  title: string;
  /** The latest version that the page knows. It can be older than the version in the editor. */
  item: Obj;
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
  const { restored, keep } = useDraft<Snapshot>(properties.title, properties.path);
  const first = useRef(restored?.context);
  const { value, error } = useLoad(first.current ? "" : properties.path, () => readSnapshot(properties.path));
  first.current ??= value;
  if (!first.current) return <Loading error={error} />;
  return <LoadedEditor {...properties} first={first.current} firstText={restored?.text ?? first.current.text} keep={keep} />;
}

function LoadedEditor({ path, item, editable, first, firstText, keep }: Properties & { first: Snapshot; firstText: string; keep: (text: string | null, base: Snapshot) => void }) {
  /** `base` is the version that the user sees and that a save names. `loads` counts the texts that replaced the user's. */
  const [{ base, loads }, setShown] = useState({ base: first, loads: 0 });
  const text = useRef(firstText);
  const [preview, setPreview] = useState<Replacement | null>(null);
  const [conflict, setConflict] = useState<Conflict | null>(null);
  const [outcome, setOutcome] = useState<Outcome>({});
  const [isBusy, setBusy] = useState(false);
  const isOutdated = outcome.isOutdated || hasChangedSince(base, item);
  const hasNewerVersion = Number(item.metadata.resourceVersion) > Number(base.resourceVersion);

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
      const advice = isConflict(problem) ? ". “Update” carries your changes over to the new version." : "";
      setOutcome({ error: messageOf(problem) + advice, isOutdated: isConflict(problem) });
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
    const replacement = await withCurrentText((current) => replaceObject(path, base, current, true));
    setPreview(replacement);
    setOutcome({ warnings: replacement.warnings });
  });
  const save = attempt(async () => {
    const { after, warnings } = await replaceObject(path, base, text.current, false).catch((problem: unknown) => {
      throw isResultUnknown(problem) ? new Error(`The result is unknown: ${messageOf(problem)}`) : problem;
    });
    show(after, after.text, { note: "Saved.", warnings });
  });
  const showLatest = (latest: Snapshot, next: string) =>
    show(latest, next, { note: next === latest.text ? "This is the latest version." : "Your changes are now on top of the latest version." });
  const update = attempt(async () => {
    const latest = await readSnapshot(path);
    const merged = await withCurrentText(async (current) => (current === base.text ? { text: latest.text, conflicts: [] } : mergeEdit(base, current, latest)));
    if (merged.conflicts.length) setConflict({ latest, ...merged });
    else showLatest(latest, merged.text);
  });

  const changesNothing = preview?.after.text === preview?.before.text;
  const reviewed = changesNothing ? "This changes nothing." : "The server accepts this. What changes, with its defaults:";
  const remark = [!editable && "Read-only.", hasNewerVersion && "The status shown is not the latest."].filter(Boolean).join(" ");
  const status = isOutdated ? "The object has changed since." : preview !== null ? !outcome.error && reviewed : (outcome.note ?? remark);
  const renderButton = (label: string, run: () => unknown, kind: "" | "primary" = "", isDisabled = false) => (
    <Button key={label} kind={kind} onClick={run} disabled={isBusy || isDisabled}>
      {label}
    </Button>
  );
  return (
    <section aria-label={preview === null ? "YAML" : "Review"}>
      <div class="row">
        {preview === null
          ? [editable && renderButton("Review", review, "primary"), <Action run={() => navigator.clipboard.writeText(text.current)}>Copy</Action>]
          : [renderButton("Save", save, "primary", changesNothing), renderButton("Back", () => (setPreview(null), setOutcome({})))]}
        {(isOutdated || (hasNewerVersion && !preview)) && renderButton("Update", update)}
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
        <Difference before={preview.before.text} after={preview.after.text} />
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
        <Button onClick={onClose}>Cancel</Button>
        <Button kind="danger" onClick={() => onChoose(latest.text)}>
          Discard all my changes
        </Button>
        <Button onClick={() => onChoose(text)}>Keep my values</Button>
      </div>
    </Dialog>
  );
}
