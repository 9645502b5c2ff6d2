/** The editor for new objects. Loaded only when it is opened. */

import type { EditorView } from "codemirror";
import { useRef, useState } from "preact/hooks";
import type { Obj } from "../api/types";
import { EXAMPLES } from "../model/examples";
import { createObject, importText, splitManifests } from "../model/manifests";
import { Action, Problem, messageOf } from "./common";
import { createFieldHelp } from "./completion";
import { useDraft } from "./drafts";
import { Text } from "./text";
import { renderReference, renderWarnings } from "./values";

const FIRST_EXAMPLE = Object.values(EXAMPLES)[0]!;
const SEPARATOR = "---\n";
const MAX_FILE_BYTES = 3 * 1024 * 1024;

/** The text of a file. Windows PowerShell saves redirected output as UTF-16 with a byte order mark. */
async function readManifestFile(file: File): Promise<string> {
  if (file.size > MAX_FILE_BYTES) throw new Error(`${file.name} is larger than 3 MiB. Apply it with podium apply -f.`);
  const bytes = new Uint8Array(await file.arrayBuffer());
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : bytes[0] === 0xfe && bytes[1] === 0xff ? "utf-16be" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error(`${file.name} is not text in UTF-8 or UTF-16.`);
  }
}

/** A text that the page has put into the editor. While it is unedited, removing it loses nothing. */
interface Insertion {
  text: string;
  /** The name of an uploaded file. The next upload of this name replaces the text. */
  file?: string;
  /** Whether any upload or example replaces the text: it is an example, has an error, or has been created. */
  isReplaceable: boolean;
}

interface Progress {
  insertions: Insertion[];
  /** The manifests that were created before an error. The next attempt skips them. */
  completed: Set<string>;
}

const endLine = (text: string) => text.replace(/\r\n?/g, "\n").replace(/(?<!\n)$/, "\n");

/** The offset of an insertion that still stands between two separators, or -1. */
function findInsertion(text: string, insertion: Insertion): number {
  return `\n${SEPARATOR}${endLine(text)}${SEPARATOR}`.indexOf(`\n${SEPARATOR}${insertion.text}${SEPARATOR}`);
}

function removeInsertion(text: string, insertion: Insertion): string {
  const start = findInsertion(text, insertion);
  return start < 0 ? text : (text.slice(0, start) + `${endLine(text)}${SEPARATOR}`.slice(start + insertion.text.length + SEPARATOR.length)).slice(0, -SEPARATOR.length);
}

export default function Creator({ namespace }: { namespace: string }) {
  const currentNamespace = useRef(namespace);
  currentNamespace.current = namespace;
  const [created, setCreated] = useState<{ item: Obj; warnings: string[] }[]>([]);
  const [error, setError] = useState("");
  const view = useRef<EditorView | null>(null);
  const { restored, keep } = useDraft<Progress>("new objects");
  const progress = useRef<Progress>(restored?.context ?? { insertions: [{ text: endLine(FIRST_EXAMPLE), isReplaceable: true }], completed: new Set() }).current;
  const getText = () => view.current!.state.doc.toString();
  const keepDraft = (text: string) => keep(progress.insertions.filter((one) => one.isReplaceable).reduce(removeInsertion, text).trim() ? text : null, progress);

  /** Typed text stays, and the new manifest follows it. */
  const insert = (insertion: Insertion, spared: Insertion[] = []) => {
    const replaced = progress.insertions.filter((old) => !spared.includes(old) && (old.isReplaceable || (old.file && old.file === insertion.file)));
    const rest = replaced.reduce(removeInsertion, getText());
    const start = rest.trim() ? endLine(rest) + SEPARATOR : "";
    progress.insertions = [...progress.insertions.filter((old) => !replaced.includes(old)), insertion];
    view.current!.dispatch({ changes: { from: 0, to: view.current!.state.doc.length, insert: start + insertion.text }, selection: { anchor: start.length }, scrollIntoView: true });
  };

  const upload = async (input: HTMLInputElement) => {
    const [files, inserted, problems] = [[...(input.files ?? [])], [] as Insertion[], [] as string[]];
    input.value = "";
    const importFile = async (file: File) => {
      const text = await readManifestFile(file);
      const imported = await importText(text).catch((problem: unknown) => void problems.push(`${file.name}: ${messageOf(problem)}`));
      inserted.push({ text: endLine(imported ?? text), file: file.name, isReplaceable: !imported });
      insert(inserted.at(-1)!, inserted);
    };
    for (const file of files) await importFile(file).catch((problem: unknown) => problems.push(messageOf(problem)));
    setError(problems.join("\n"));
  };

  const createAll = async () => {
    setError("");
    if (!progress.completed.size) setCreated([]);
    const [text, skipped] = [getText(), new Set(progress.completed)];
    for (const manifest of await splitManifests(text)) {
      const key = `${manifest.namespace || namespace}/${manifest.json}`;
      if (skipped.has(key)) continue;
      const result = await createObject(manifest, namespace).catch((problem: unknown) => {
        const offset = text.split("\n", manifest.line - 1).reduce((sum, line) => sum + line.length + 1, 0);
        for (const insertion of progress.insertions) {
          const start = findInsertion(text, insertion);
          insertion.isReplaceable ||= start >= 0 && start <= offset && offset < start + insertion.text.length;
        }
        throw new Error(`The ${manifest.kind} at line ${manifest.line} was not created: ${messageOf(problem)}`);
      });
      progress.completed.add(key);
      setCreated((earlier) => [...earlier, result]);
    }
    progress.completed.clear();
    progress.insertions = [{ text: endLine(text), isReplaceable: true }, ...progress.insertions.filter((one) => findInsertion(text, one) < 0)];
    keepDraft(getText());
  };

  return (
    <section aria-label="New objects">
      <div class="row">
        <Action kind="primary" run={() => createAll().catch((problem: unknown) => setError(messageOf(problem)))}>
          Create
        </Action>
        <select aria-label="Example" onChange={(event) => insert({ text: endLine(EXAMPLES[event.currentTarget.value]!), isReplaceable: true })}>
          {Object.keys(EXAMPLES).map((kind) => (
            <option key={kind} value={kind}>
              Example: {kind}
            </option>
          ))}
        </select>
        <label>
          Upload{" "}
          <input type="file" multiple accept=".yaml,.yml,.json" onChange={(event) => void upload(event.currentTarget)} />
        </label>
      </div>
      <div role="status">
        {created.map(({ item: { apiVersion = "", kind = "", metadata }, warnings }) => (
          <div key={metadata.uid}>
            <p>
              <span class="settled">Created</span> {renderReference({ apiVersion, kind, name: metadata.name }, metadata.namespace)}
            </p>
            {renderWarnings(warnings)}
          </div>
        ))}
      </div>
      <Problem text={error} />
      <Text
        value={restored?.text ?? FIRST_EXAMPLE}
        extensions={[createFieldHelp(() => currentNamespace.current)]}
        onMake={(editorView) => (view.current = editorView)}
        onChange={keepDraft}
      />
    </section>
  );
}
