/** Dialogs that confirm an action, or ask for its details. */

import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { overview } from "../cluster.ts";
import { sessionUser } from "../session.ts";
import { Dialog } from "./dialog.tsx";
import { id } from "./format.ts";
import { WriteForm, type WriteFormProps } from "./write.tsx";

export interface Question {
  readonly title: string;
  /** Explains what will happen, and whether it can be undone. */
  readonly text?: string;
  /** The label of the confirm button, such as "Delete 12 keys". */
  readonly action: string;
  /** A text that the user must type to confirm a high-risk action. */
  readonly confirmation?: string;
  /** Inputs that `run` reads. Without any, Cancel has the focus, so that a stray Enter confirms nothing. */
  readonly fields?: ComponentChildren;
  /** Performs the action. If it rejects, the dialog stays open and shows the error. Cancel aborts it. */
  readonly run: WriteFormProps["run"];
  /** The attempts of the form whose write the dialog confirms. By default, the dialog has its own. */
  readonly unconfirmed?: WriteFormProps["unconfirmed"];
}

const asked = signal<Question | undefined>(undefined);

/** Shows a question, or closes the open one if `question` is undefined. */
export function ask(question: Question | undefined): void {
  asked.value = question;
}

sessionUser.subscribe(() => ask(undefined));

export function AskedQuestion() {
  const question = asked.value;
  return question === undefined ? null : <Form key={question} question={question} />;
}

function Form({ question }: { readonly question: Question }) {
  const { title, text, action, confirmation, fields, run, unconfirmed } = question;
  const [typed, setTyped] = useState("");
  const [abort] = useState(() => new AbortController());
  const close = () => asked.value === question && ask(undefined);
  const cancel = () => asked.value === question && (abort.abort(), close());
  return (
    <Dialog title={title} onClose={cancel}>
      <WriteForm
        class="stack"
        canceled={abort.signal}
        unconfirmed={unconfirmed}
        run={(...form) => run(...form).then((written) => (close(), written))}
      >
        {text !== undefined && <p class="wrap">{text}</p>}
        {overview.value && <p class="quiet">Cluster {id(overview.value.cluster_id)}, at {location.host}</p>}
        {fields}
        {confirmation !== undefined && (
          <label class="field">
            <span>
              Type <code class="wrap">{confirmation}</code> to confirm
            </span>
            <input value={typed} onInput={(event) => setTyped(event.currentTarget.value)} autocomplete="off" />
          </label>
        )}
        <div class="tools end">
          <button type="button" onClick={cancel}>Cancel</button>
          <button type="submit" class={fields ? "primary" : "danger"} disabled={typed !== (confirmation ?? "")}>
            {action}
          </button>
        </div>
      </WriteForm>
    </Dialog>
  );
}
