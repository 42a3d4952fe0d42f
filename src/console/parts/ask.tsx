/** Confirmation dialogs for actions that lose data or affect other clients. */

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { explain } from "../session.ts";
import { Dialog } from "./dialog.tsx";

export interface Question {
  readonly title: string;
  /** Explains what will happen, and whether it can be undone. */
  readonly text: string;
  /** The label of the confirm button, such as "Delete 12 keys". */
  readonly action: string;
  /** A text that the user must type to confirm a high-risk action. */
  readonly confirmation?: string;
  readonly isHarmless?: boolean;
  /** Makes Enter cancel. Set it if the dialog may appear unexpectedly while the user is typing. */
  readonly prefersCancel?: boolean;
  /** Performs the action. If it rejects, the dialog stays open and shows the error. */
  readonly run: () => Promise<unknown>;
}

const asked = signal<Question | undefined>(undefined);

export function ask(question: Question): void {
  asked.value = question;
}

export function AskedQuestion() {
  const question = asked.value;
  return question === undefined ? null : <Form key={question} question={question} />;
}

function Form({ question }: { readonly question: Question }) {
  const { title, text, action, confirmation, isHarmless = false, prefersCancel = false, run } = question;
  const [typed, setTyped] = useState("");
  const [problem, setProblem] = useState("");
  const [isRunning, setRunning] = useState(false);
  const close = () => asked.value = undefined;
  const submit = async (event: Event) => {
    event.preventDefault();
    setRunning(true);
    try {
      await run();
      close();
    } catch (error) {
      setProblem(explain(error));
      setRunning(false);
    }
  };
  return (
    <Dialog title={title} onClose={close}>
      <form class="stack" onSubmit={submit}>
        <p class="wrap">{text}</p>
        {confirmation !== undefined && (
          <label class="field">
            <span>
              Type <code class="wrap">{confirmation}</code> to confirm
            </span>
            <input
              value={typed}
              onInput={(event) => setTyped(event.currentTarget.value)}
              autocomplete="off"
              autofocus
            />
          </label>
        )}
        {problem !== "" && <p class="problem" role="alert">{problem}</p>}
        <div class="tools end">
          <button type="button" onClick={close} autofocus={prefersCancel}>Cancel</button>
          <button
            type="submit"
            class={isHarmless ? "primary" : "danger"}
            disabled={isRunning || (confirmation !== undefined && typed !== confirmation)}
            autofocus={confirmation === undefined && !prefersCancel}
          >
            {action}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
