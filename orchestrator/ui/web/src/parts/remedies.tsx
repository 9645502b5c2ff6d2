/** Advice as `podium why` prints it: one remedy on each line. Each command has a button that copies it. */

/** The space between two remedies. The group matches quoted text, which stays on one line. */
const BREAK = /(`[^`]*`|"[^"]*"|(?<= )'[^']*')|(?<=\.) (?=[A-Z])| · |(?<=;) (?=then |or )/g;
/** A command is in backticks, or takes the rest of its line. */
const COMMAND = /(`[^`]+`|(?<=^|: )(?:podium|kubectl) .+)/;

function Command({ text }: { text: string }) {
  return (
    <span class="command">
      <code>{text}</code>
      <button type="button" aria-label="Copy the command" onClick={() => void navigator.clipboard.writeText(text)}>
        Copy
      </button>
    </span>
  );
}

export function Remedies({ advice }: { advice: string }) {
  const lines = advice.replace(BREAK, (_, quoted?: string) => quoted ?? "\n").split("\n");
  return (
    <div>
      {lines.map((line, number) => (
        <p>
          {number === 0 && "Next: "}
          {line.split(COMMAND).map((part, index) => (index % 2 ? <Command text={part.replace(/^`|`$/g, "")} /> : part))}
        </p>
      ))}
    </div>
  );
}
