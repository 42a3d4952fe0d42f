/** The one path of every write: it ignores a second activation, reports the result, and offers Undo. */

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { EtcdError } from "../../client/mod.ts";
import { isOverQuota, RollbackError } from "../../client/rollback/mod.ts";
import { explain, isOutage, sessionUser, writeCount } from "../session.ts";
import { followedBy } from "./format.ts";
import { dismissNotice, notify } from "./notice.tsx";
import { Problem } from "./screen.tsx";
import { beginWrite, confirmHistory, isWriteOutdated, mayBeWritten, type Unconfirmed } from "./writer.ts";

export interface Written {
  /** Says what the store now holds. */
  readonly text: string;
  /** Whether `text` may be shown after the session has ended. */
  readonly isPublic?: boolean;
  /**
   * Reverses the write. `of` names what it changes, because the notice outlives the screen that shows it. `run` is
   * called again after a failure that may pass. `advice` is shown if it fails, and names another way.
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

export interface WriteOptions {
  /** Gets an error and its text. By default, and once the write is canceled or its session has ended, a notice does. */
  readonly onProblem?: (text: string, error: unknown) => void;
  readonly canceled?: AbortSignal;
  /** The earlier attempts of the same form. */
  readonly unconfirmed?: Unconfirmed;
}

/**
 * Runs a write. Call it only for a pressed button or a submitted form. `run` resolves to nothing if it has left the
 * store alone, for example to ask for a confirmation, and sends its requests as writer.ts provides.
 */
export async function write(run: () => Promise<Written | void>, options: WriteOptions = {}) {
  const { onProblem, canceled = new AbortController().signal, unconfirmed = new Map() } = options;
  if (isRepeated) return;
  if (isWriting) return notify("The previous change is still being written.");
  isWriting = true;
  beginWrite(canceled, unconfirmed);
  const user = sessionUser.value;
  try {
    const { text, isPublic, undo } = await run() ?? {};
    if (text === undefined) return;
    const publicText = isPublic ? text : "The last change was made.";
    if (sessionUser.value !== user) notify(publicText, { publicText });
    else notify(text, { publicText, undo: offer(undo, new Map()) });
  } catch (error) {
    const doubt = mayBeWritten(error) ? "The change may still have been made." : undefined;
    const publicText = followedBy("The last change has failed.", doubt);
    const problem = followedBy(canceled.aborted ? "Canceled." : explain(error), doubt);
    if (sessionUser.value !== user) notify(publicText, { publicText });
    else if (canceled.aborted || onProblem === undefined) notify(problem, { publicText });
    else onProblem(problem, error);
  } finally {
    isWriting = false;
    gestureMs = performance.now();
    writeCount.value++;
  }
}

function offer(undo: Written["undo"], unconfirmed: Unconfirmed) {
  return undo && !isWriteOutdated() ? { of: undo.of, run: () => takeBack(undo, unconfirmed) } : undefined;
}

function takeBack(undo: NonNullable<Written["undo"]>, unconfirmed: Unconfirmed): void {
  const { of, run, advice } = undo;
  const onProblem = (problem: string, error: unknown) => {
    const isFailedRequest = error instanceof EtcdError || error instanceof RollbackError;
    const text = followedBy(`${of}: ${problem}`, isFailedRequest ? advice : undefined);
    if (error instanceof Unfinished) error.onFinished = dismissNotice;
    notify(text, { undo: mayPass(error) ? offer(undo, unconfirmed) : undefined });
  };
  void write(async () => {
    dismissNotice();
    notify(`Undoing the change to ${of}`);
    await confirmHistory();
    await run();
    return { text: `Undid the change to ${of}` };
  }, { onProblem, unconfirmed });
}

/** A write has left its rest to a question. If it is an Undo, it stays on offer, since the user may cancel that. */
export class Unfinished extends Error {
  /** The write calls this once it has written the rest. */
  onFinished: (() => void) | undefined;
}

/** Whether a repetition may end otherwise: after an outage, an unknown outcome, an exceeded quota, or a question. */
function mayPass(error: unknown): boolean {
  const isFull = isOverQuota(error) || (error instanceof RollbackError && error.kind === "quota");
  return isOutage(error) || mayBeWritten(error) || isFull || error instanceof Unfinished;
}

/** Holds the unconfirmed attempts of a form for as long as it is shown. */
export function useUnconfirmed(): Unconfirmed {
  return useState<Unconfirmed>(() => new Map())[0];
}

/** Holds the problem that a form shows. Once the form is gone, a problem goes to the notice instead. */
export function useProblem(): [string, (text: string) => void] {
  const [problem, setProblem] = useState("");
  const isShown = useRef(true);
  useLayoutEffect(() => () => void (isShown.current = false), []);
  return [problem, (text) => isShown.current || text === "" ? setProblem(text) : notify(text)];
}

export interface WriteFormProps extends Omit<WriteOptions, "onProblem"> {
  readonly class: string;
  /** Performs the write. `field` returns the text of a field, or "" for a missing or unchecked one. */
  readonly run: (field: (name: string) => string, form: HTMLFormElement) => Promise<Written | void>;
  readonly children: ComponentChildren;
}

/** A form that writes when it is submitted, and shows the error if that fails. */
export function WriteForm({ class: className, run, canceled, unconfirmed, children }: WriteFormProps) {
  const own = useUnconfirmed();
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
    void write(start, { onProblem: setProblem, canceled, unconfirmed: unconfirmed ?? own });
  };
  return (
    <>
      <form class={className} aria-busy={isBusy} onSubmit={submit}>{children}</form>
      <Problem text={problem} />
    </>
  );
}
