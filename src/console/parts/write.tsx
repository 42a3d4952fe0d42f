/** The one path of every write: it ignores a second activation, reports the result, and offers Undo. */

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { EtcdError } from "../../client/mod.ts";
import { RollbackError } from "../../client/rollback/mod.ts";
import { explain, writeCount } from "../session.ts";
import { followedBy } from "./format.ts";
import { dismissNotice, notify } from "./notice.tsx";
import { Problem } from "./screen.tsx";
import { beginWrite, confirmHistory, isWriteOutdated, mayBeWritten } from "./writer.ts";

export interface Written {
  /** Says what the store now holds. */
  readonly text: string;
  /**
   * Reverses the write. `of` names what it changes, because the notice outlives the screen that shows it. `run` is
   * called again after a failed request. `advice` is shown if it fails, and names another way.
   */
  readonly undo?: { readonly of: string; readonly run: () => Promise<unknown>; readonly advice?: string };
}

/** The same key, or a click on the same spot, counts as a repetition this long after the last one or after a write. */
const REPEAT_MS = 500;

let gesture = "";
let gestureMs = 0;
let isRepeated = false;
let isWriting = false;
let isInKeyEvent = false;

// Repetitions are recognized by the gesture and not by the control, because a write may put another control under the
// pointer or the focus.
function note(next: string, isKnownRepeat: boolean): void {
  isRepeated = isKnownRepeat || (next !== "" && next === gesture && performance.now() - gestureMs < REPEAT_MS);
  gesture = next;
  gestureMs = performance.now();
}

function noteKey({ type, key, repeat }: KeyboardEvent): void {
  isInKeyEvent = true;
  setTimeout(() => isInKeyEvent = false);
  if (type === "keydown" && key !== "Control" && key !== "Meta") note(key, repeat);
}

document.addEventListener("keydown", noteKey, true);
document.addEventListener("keyup", noteKey, true);
// A click without a count comes from a key, which is already noted, or from assistive technology.
document.addEventListener(
  "click",
  ({ detail, x, y }) => (detail > 0 || !isInKeyEvent) && note(`${x} ${y}`, detail > 1),
  true,
);
// The editor handles some edits by itself, and the browser then sends no "input" event.
for (const type of ["beforeinput", "input"]) document.addEventListener(type, () => note("", false), true);
// A write of several requests would stop halfway if the page closed.
addEventListener("beforeunload", (event) => isWriting && event.preventDefault());

/**
 * Runs a write. Call it only for a pressed button or a submitted form. `run` resolves to nothing if it has left the
 * store alone, for example to ask for a confirmation, and sends its requests as writer.ts provides. `onProblem` gets an
 * error and its text, unless `canceled` has ended the write, which the notice reports.
 */
export async function write(
  run: () => Promise<Written | void>,
  onProblem: (text: string, error: unknown) => void = (text) => notify(text),
  canceled: AbortSignal = new AbortController().signal,
) {
  if (isRepeated) return;
  if (isWriting) return notify("The previous change is still being written.");
  isWriting = true;
  beginWrite(canceled);
  try {
    const { text, undo } = await run() ?? {};
    if (text !== undefined) offer(text, undo);
  } catch (error) {
    const doubt = mayBeWritten(error) ? "The change may still have been made." : undefined;
    if (canceled.aborted) notify(followedBy("Canceled.", doubt));
    else onProblem(followedBy(explain(error), doubt), error);
  } finally {
    isWriting = false;
    gestureMs = performance.now();
    writeCount.value++;
  }
}

function offer(text: string, undo: Written["undo"]): void {
  notify(text, undo && !isWriteOutdated() ? { of: undo.of, run: () => takeBack(undo) } : undefined);
}

/** Undo is offered again after a failed request. Any other error is the final result of the undo itself. */
function takeBack(undo: NonNullable<Written["undo"]>): void {
  const { of, run, advice } = undo;
  void write(async () => {
    dismissNotice();
    notify(`Undoing the change to ${of}`);
    await confirmHistory();
    await run();
    return { text: `Undid the change to ${of}` };
  }, (problem, error) => {
    if (error instanceof EtcdError || error instanceof RollbackError) {
      offer(followedBy(`${of}: ${problem}`, advice), undo);
    } else notify(`${of}: ${problem}`);
  });
}

/** Holds the problem that a form shows. Once the form is gone, a problem goes to the notice instead. */
export function useProblem(): [string, (text: string) => void] {
  const [problem, setProblem] = useState("");
  const isShown = useRef(true);
  useLayoutEffect(() => () => void (isShown.current = false), []);
  return [problem, (text) => isShown.current || text === "" ? setProblem(text) : notify(text)];
}

export interface WriteFormProps {
  readonly class: string;
  /** Performs the write. `field` returns the text of a field, or "" for a missing or unchecked one. */
  readonly run: (field: (name: string) => string, form: HTMLFormElement) => Promise<Written | void>;
  readonly canceled?: AbortSignal;
  readonly children: ComponentChildren;
}

/** A form that writes when it is submitted, and shows the error if that fails. */
export function WriteForm({ class: className, run, canceled, children }: WriteFormProps) {
  const [problem, setProblem] = useProblem();
  const [isBusy, setBusy] = useState(false);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const fields = new FormData(form);
    const start = () => {
      setProblem("");
      setBusy(true);
      return run((name) => String(fields.get(name) ?? ""), form).finally(() => setBusy(false));
    };
    void write(start, setProblem, canceled);
  };
  return (
    <>
      <form class={className} aria-busy={isBusy} onSubmit={submit}>{children}</form>
      <Problem text={problem} />
    </>
  );
}
