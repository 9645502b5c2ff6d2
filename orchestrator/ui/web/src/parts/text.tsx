/** The views of YAML text. */

import { yaml } from "@codemirror/lang-yaml";
import { syntaxHighlighting } from "@codemirror/language";
import { unifiedMergeView } from "@codemirror/merge";
import { Compartment, EditorState, type Extension } from "@codemirror/state";
import { classHighlighter } from "@lezer/highlight";
import { EditorView, basicSetup } from "codemirror";
import { useLayoutEffect, useRef } from "preact/hooks";

const DARK_SCHEME = matchMedia("(prefers-color-scheme: dark)");
const scheme = new Compartment();
const getScheme = () => EditorView.darkTheme.of(DARK_SCHEME.matches);

interface TextProperties {
  value: string;
  extensions: Extension[];
  onMake?: (view: EditorView) => void;
  onChange?: (text: string) => void;
  /** The editor is made anew, with the current `value` and `extensions`, only when this changes. */
  version?: string;
}

export function Text({ value, extensions, onMake, onChange, version }: TextProperties) {
  const box = useRef<HTMLDivElement>(null);
  const listener = useRef(onChange);
  listener.current = onChange;
  useLayoutEffect(() => {
    const report = EditorView.updateListener.of(({ docChanged, state }) => docChanged && listener.current?.(state.doc.toString()));
    const look = [syntaxHighlighting(classHighlighter), scheme.of(getScheme()), EditorView.contentAttributes.of({ "aria-label": "YAML", tabindex: "0" })];
    const view = new EditorView({ doc: value, extensions: [basicSetup, yaml(), look, report, extensions], parent: box.current! });
    const followScheme = () => view.dispatch({ effects: scheme.reconfigure(getScheme()) });
    DARK_SCHEME.addEventListener("change", followScheme);
    onMake?.(view);
    return () => {
      DARK_SCHEME.removeEventListener("change", followScheme);
      view.destroy();
    };
  }, [version]);
  return <div class="editor" ref={box} />;
}

export function Difference({ before, after }: { before: string; after: string }) {
  const compared = unifiedMergeView({ original: before, mergeControls: false, collapseUnchanged: {} });
  return <Text value={after} extensions={[EditorState.readOnly.of(true), compared]} version={`${before}---\n${after}`} />;
}
