/** Edits one value of a Secret as text. */

import { useState } from "preact/hooks";
import { MERGE, request } from "../api/http";
import { SECRETS, pathOf } from "../api/kinds";
import type { Obj } from "../api/types";
import { Action } from "./button";
import { Problem } from "./common";
import { useDraft } from "./drafts";
import { renderWarnings } from "./values";

/** A text area turns every line break into "\n", so it can edit only a value whose line breaks are all alike. */
function findLineBreak(value: string): string | undefined {
  const [first = "\n", other] = new Set(value.match(/\r\n|\r|\n/g));
  return other ? undefined : first;
}

export function SecretEditor({ secret: { metadata }, name, value }: { secret: Obj; name: string; value: string }) {
  const { restored, keep } = useDraft<string>(`the key ${name} of ${metadata.namespace}/secrets/${metadata.name}`);
  /** `context` is the value that the user began to edit. */
  const [edit, setEdit] = useState(restored);
  const [warnings, setWarnings] = useState<string[]>([]);
  const [isSaving, setSaving] = useState(false);
  const change = (next: typeof edit) => {
    setEdit(next);
    keep(next && next.text !== next.context ? next.text : null, next?.context ?? "");
  };
  if (!edit) {
    return (
      <>
        {findLineBreak(value) && (
          <button type="button" class="plain" aria-label={`Edit ${name}`} onClick={() => change({ text: value, context: value })}>
            Edit
          </button>
        )}
        {renderWarnings(warnings)}
      </>
    );
  }
  const save = async () => {
    const [body, received] = [{ metadata: { resourceVersion: metadata.resourceVersion }, stringData: { [name]: edit.text } }, [] as string[]];
    setSaving(true);
    await request(`${pathOf(SECRETS, metadata.namespace, metadata.name)}?fieldManager=podium-ui`, { method: "PATCH", type: MERGE, body, warnings: received }).finally(() => setSaving(false));
    setWarnings(received);
    change(undefined);
  };
  const isConflict = value !== edit.context && value !== edit.text;
  return (
    <div class="secret">
      <textarea
        aria-label={`Value of ${name}`}
        rows={4}
        spellcheck={false}
        autocomplete="off"
        autocapitalize="off"
        readOnly={isSaving}
        value={edit.text.replace(/\r\n?/g, "\n")}
        onInput={(event) => change({ ...edit, text: event.currentTarget.value.replaceAll("\n", findLineBreak(edit.context)!) })}
      />
      <Problem text={isConflict ? "Somebody else has changed this value since you began to edit it." : ""} />
      <div class="row">
        <Action kind="primary" run={save} confirm={isConflict ? `Overwrite the new value of ${name}?` : undefined}>
          Save
        </Action>
        <Action run={async () => change(undefined)} confirm={edit.text === edit.context ? undefined : "Discard your text?"}>
          Discard
        </Action>
      </div>
    </div>
  );
}
