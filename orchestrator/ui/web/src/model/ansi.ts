/** Turns the terminal escape sequences in a log into styled text. Pure. */

import Anser from "anser";

export interface Span {
  text: string;
  style: Record<string, string>;
}

/** Window titles, hyperlinks, cursor movements and every other sequence that does not set a colour or a font style. */
const OTHER_SEQUENCES = /\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)?|\x1b\[(?![\d;]*m)[0-?]*[ -/]*[@-~]?|\x1b(?!\[)[ -/]*[0-~]?|[\x00-\x08\x0b-\x1a\x1c-\x1f]/g;

const DECORATIONS: Record<string, Span["style"]> = {
  bold: { fontWeight: "700" },
  dim: { opacity: "0.75" },
  italic: { fontStyle: "italic" },
  underline: { textDecoration: "underline" },
  strikethrough: { textDecoration: "line-through" },
};

function buildStyle({ fg, bg, decorations }: Anser.AnserJsonEntry): Span["style"] {
  const style: Span["style"] = Object.assign({}, ...decorations.map((name) => DECORATIONS[name]));
  // The log has a dark background, so text is lightened and backgrounds are darkened until the text is legible.
  if (fg) style["color"] = `oklch(from rgb(${fg}) max(l, 0.74) min(c, 0.17) h)`;
  if (bg) style["backgroundColor"] = `oklch(from rgb(${bg}) min(l, 0.38) min(c, 0.12) h)`;
  return style;
}

/** Parses the lines of one log in order. As in a terminal, a colour lasts until it is reset. */
export class AnsiParser {
  private readonly anser = new Anser();
  private style: Span["style"] = {};

  parseLine(line: string): Span[] {
    const text = line.replace(OTHER_SEQUENCES, "");
    if (!text.includes("\x1b")) return [{ text, style: this.style }];
    const spans = this.anser.ansiToJson(text).map((entry, index) => {
      if (index > 0) this.style = buildStyle(entry);
      return { text: entry.content, style: this.style };
    });
    return spans.filter((span) => span.text);
  }
}
