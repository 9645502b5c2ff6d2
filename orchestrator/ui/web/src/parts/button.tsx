/**
 * The buttons that change something. A double click on one of them counts as one click.
 *
 * The first click can put anything under the pointer: Save in place of Review, a dialog, or another screen. The second
 * click is therefore dropped wherever it lands.
 */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { isResultUnknown } from "../api/http";
import { Store, useStore } from "../api/store";
import { Dialog, Problem, messageOf } from "./common";

const DOUBLE_CLICK_MS = 500;
const DOUBLE_CLICK_PIXELS = 4;

/** The click on a button that the next click would turn into a double click. */
const firstClick = new Store<MouseEvent | null>(null);
/** Whether the current series of clicks began on a button. The user's system may allow more than `DOUBLE_CLICK_MS`. */
let isSeriesTaken = false;

function takeClick(click: MouseEvent): void {
  if (!click.detail) return; // The keyboard has pressed the button.
  isSeriesTaken = true;
  firstClick.set(click);
  setTimeout(() => firstClick.value === click && firstClick.set(null), DOUBLE_CLICK_MS);
}

function forgetDistantClick({ clientX, clientY }: MouseEvent): void {
  const first = firstClick.value;
  if (first && Math.hypot(clientX - first.clientX, clientY - first.clientY) > DOUBLE_CLICK_PIXELS) firstClick.set(null);
}

function dropRepeatedClick(click: MouseEvent): void {
  if (!click.detail) return;
  isSeriesTaken &&= click.detail > 1 || firstClick.value !== null;
  if (!isSeriesTaken) return;
  click.preventDefault();
  click.stopPropagation();
}

addEventListener("pointermove", forgetDistantClick, true);
addEventListener("pointerdown", forgetDistantClick, true);
addEventListener("click", dropRepeatedClick, true);

interface ButtonProperties {
  children: ComponentChildren;
  kind?: "" | "danger" | "primary";
  disabled?: boolean;
  title?: string;
  /** Whether Enter in a field of the surrounding form presses the button. */
  isSubmit?: boolean;
  /** Whether every click counts, also while the work of an earlier click goes on. */
  isRepeatable?: boolean;
}

export function Button({ onClick, isBusy = false, children, kind, disabled, title, isSubmit, isRepeatable }: ButtonProperties & { onClick?: () => unknown; isBusy?: boolean }) {
  const isIgnoring = useStore(firstClick) !== null;
  const press = (click: MouseEvent) => {
    if (!isRepeatable) takeClick(click);
    onClick?.();
  };
  return (
    <button type={isSubmit ? "submit" : "button"} class={kind} disabled={disabled || (isBusy && !isRepeatable)} aria-disabled={isIgnoring || undefined} aria-busy={isBusy} title={title} onClick={press}>
      {children}
    </button>
  );
}

interface Question {
  run: () => Promise<unknown>;
  /** Asked before the work begins. */
  confirm?: string;
  /** Shown below the question. */
  consequence?: string;
}

/** A button that shows that its work goes on, and the server's words if it fails. */
export function Action({ run, confirm, consequence, ...button }: ButtonProperties & Question) {
  const [isBusy, setBusy] = useState(false);
  /** The answer applies to what the user saw when the question appeared, even if the object has changed since. */
  const [question, setQuestion] = useState<Question | null>(null);
  const [failure, setFailure] = useState<{ problem: unknown } | null>(null);
  const start = async (work: Question["run"]) => {
    setQuestion(null);
    setBusy(true);
    try {
      await work();
    } catch (problem) {
      setFailure({ problem });
    }
    setBusy(false);
  };
  return (
    <>
      <Button {...button} isBusy={isBusy} onClick={() => (confirm ? setQuestion({ run, confirm, consequence }) : start(run))} />
      {question && (
        <Dialog title={question.confirm!} onClose={() => setQuestion(null)}>
          {question.consequence && <p>{question.consequence}</p>}
          <div class="row end">
            <Button onClick={() => setQuestion(null)}>Cancel</Button>
            <Button kind={button.kind || "primary"} onClick={() => start(question.run)}>
              {button.children}
            </Button>
          </div>
        </Dialog>
      )}
      {failure && (
        <Dialog title={isResultUnknown(failure.problem) ? "The result is unknown" : "The action failed"} onClose={() => setFailure(null)}>
          <Problem text={messageOf(failure.problem)} />
          <div class="row end">
            <Button onClick={() => setFailure(null)}>Close</Button>
          </div>
        </Dialog>
      )}
    </>
  );
}
