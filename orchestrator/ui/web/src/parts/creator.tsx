/** The editor for new objects. Loaded only when it is opened. */

import type { EditorView } from "codemirror";
import { useRef, useState } from "preact/hooks";
import { type Creation, createObjects } from "../model/creation";
import { EXAMPLES } from "../model/examples";
import { importText, splitManifests } from "../model/manifests";
import { plural } from "../model/text";
import { Action, Button } from "./button";
import { Problem, messageOf } from "./common";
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
  /** The name of an uploaded file. */
  file?: string;
  /** Whether any upload or example replaces the text: it is an example, has an error, or has been created. */
  isReplaceable: boolean;
}

interface Progress {
  insertions: Insertion[];
  /** What has been created since the last complete attempt. */
  created: Set<Creation>;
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

function containsLine(text: string, insertion: Insertion, line: number): boolean {
  const [start, offset] = [findInsertion(text, insertion), text.split("\n", line - 1).reduce((sum, { length }) => sum + length + 1, 0)];
  return start >= 0 && start <= offset && offset < start + insertion.text.length;
}

function Result({ manifest: { apiVersion, kind, name, line }, namespace, state, item, warnings, error }: Creation) {
  const place = namespace && ` in ${namespace}`;
  const subject = `${kind} ${name}${place} (line ${line})`;
  return (
    <div>
      {item ? (
        <p>
          <span class="settled">Created</span> {renderReference({ apiVersion, kind, name: item.metadata.name }, namespace)}
          {place}
        </p>
      ) : (
        <Problem text={state === "unknown" ? `${subject}: the result is unknown. ${error}` : `${subject} was not created: ${error}`} />
      )}
      {renderWarnings(warnings)}
    </div>
  );
}

export default function Creator({ namespace }: { namespace: string }) {
  const currentNamespace = useRef(namespace);
  currentNamespace.current = namespace;
  const [results, setResults] = useState<Creation[]>([]);
  const [total, setTotal] = useState(0);
  /** The earlier uploads that have the name of a later one. They may be its old version, or come from another folder. */
  const [namesakes, setNamesakes] = useState<Insertion[]>([]);
  const [error, setError] = useState("");
  const view = useRef<EditorView | null>(null);
  const { restored, keep } = useDraft<Progress>("new objects");
  const progress = useRef<Progress>(restored?.context ?? { insertions: [{ text: endLine(FIRST_EXAMPLE), isReplaceable: true }], created: new Set() }).current;
  const getText = () => view.current!.state.doc.toString();
  const keepDraft = (text: string) => keep(progress.insertions.filter((one) => one.isReplaceable).reduce(removeInsertion, text).trim() ? text : null, progress);

  /** Typed text stays, and the new manifest follows it. */
  const insert = (insertion: Insertion, spared: Insertion[] = []) => {
    const replaced = progress.insertions.filter((old) => !spared.includes(old) && (old.isReplaceable || old.text === insertion.text));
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
    setNamesakes(progress.insertions.filter((old) => !inserted.includes(old) && inserted.some(({ file }) => file === old.file) && findInsertion(getText(), old) >= 0));
  };

  const removeNamesake = (old: Insertion) => {
    progress.insertions = progress.insertions.filter((other) => other !== old);
    setNamesakes(namesakes.filter((other) => other !== old));
    view.current!.dispatch({ changes: { from: 0, to: view.current!.state.doc.length, insert: removeInsertion(getText(), old) } });
  };

  const createAll = async () => {
    setError("");
    setResults([]);
    setNamesakes([]);
    const [text, attempt] = [getText(), [] as Creation[]];
    const manifests = await splitManifests(text);
    setTotal(manifests.length);
    for await (const result of createObjects(manifests, namespace, progress.created)) {
      attempt.push(result);
      setResults([...attempt]);
      const culprit = result.state === "refused" && progress.insertions.find((insertion) => containsLine(text, insertion, result.manifest.line));
      if (culprit) culprit.isReplaceable = true;
    }
    if (attempt.some(({ item }) => !item)) return;
    progress.created.clear();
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
      {namesakes.map((old) => (
        <p class="row refusal">
          The text also has the {old.file} that you uploaded before.
          <Button onClick={() => removeNamesake(old)}>Remove the earlier {old.file}</Button>
        </p>
      ))}
      <div role="status">
        {total > 1 && results.length > 0 && (
          <p>{results.length < total ? `Creating ${plural(total, "object")}…` : `${results.filter(({ item }) => item).length} of ${plural(total, "object")} created`}</p>
        )}
        {results.map((result) => (
          <Result {...result} />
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
