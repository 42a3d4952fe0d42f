/** Rolls one prefix back from the cluster's history: choose a state, see the difference, confirm. */

import { type Signal, signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import {
  currentRevision,
  historySource,
  type LeasePolicy,
  momentAt,
  planRollback,
  planUndo,
  PrefixCheck,
  RollbackError,
  type RollbackErrorKind,
  SKIP_LEASED,
} from "../../../client/rollback/mod.ts";
import { Kept } from "../../kept.ts";
import { etcd, explain, mayWrite } from "../../session.ts";
import { ask } from "../ask.tsx";
import { count, counted } from "../format.ts";
import { type Preview, previewOf, PreviewView } from "./preview.tsx";
import { execute, outcomeText, type Run, RunView } from "./run.tsx";
import { shownKey } from "../names.ts";
import { Problem } from "../screen.tsx";
import { write, type Written } from "../write.tsx";

/** The number of prefixes whose rollback is kept. Each may hold a plan of up to 512 MiB. */
const ROLLBACKS_MAX = 8;

const INPUTS = {
  minutes: { label: "Minutes ago", type: "number", min: 0, step: "any", initial: "10" },
  time: { label: "Local time", type: "datetime-local", min: undefined, step: 1, initial: "" },
  revision: { label: "Revision", type: "number", min: 1, step: 1, initial: "" },
} as const;

const ADVICE: Partial<Record<RollbackErrorKind, string>> = {
  compacted: "The command keelson rollback --from reads older states from a backup or a snapshot.",
  base_compacted: "Preview again to compare with the current state.",
  memory: "The command keelson rollback keeps it in a file.",
  no_times: "Select a revision instead.",
  unknown_time: "Select a revision instead.",
};

interface Choice {
  readonly by: keyof typeof INPUTS;
  readonly text: string;
  readonly restoresLeased: boolean;
  readonly removesHeld: boolean;
}

interface Shown {
  readonly preview: Preview;
  readonly caveat?: string | undefined;
}

interface State {
  readonly choice: Choice;
  readonly shown?: Shown | undefined;
  readonly problem: string;
}

const INITIAL: State = {
  choice: { by: "minutes", text: INPUTS.minutes.initial, restoresLeased: false, removesHeld: false },
  problem: "",
};

const states = new Kept<Signal<State>>(ROLLBACKS_MAX);
/** The last run of each prefix. It is kept apart, so that prefixes that were only looked at cannot displace an undo. */
const runs = new Kept<Signal<Run | undefined>>(ROLLBACKS_MAX);

export function Rollback({ prefix }: { readonly prefix: Uint8Array }) {
  const name = shownKey(prefix);
  const state = states.get(name, () => signal(INITIAL));
  const { choice, shown, problem } = state.value;
  const run = runs.find(name)?.value;
  const update = (change: Partial<State>) => state.value = { ...state.value, ...change };
  const [isLoading, setLoading] = useState(false);
  const loading = useRef<AbortController | undefined>(undefined);
  useEffect(() => () => loading.current?.abort(), []);

  // Changing an input discards the preview, which would no longer match the form.
  const choose = (next: Choice) => {
    loading.current?.abort();
    setLoading(false);
    update({ choice: next, shown: undefined, problem: "" });
  };
  const leases: LeasePolicy = {
    ...choice.restoresLeased ? { live: "attach", expired: "detach" } : SKIP_LEASED,
    held: choice.removesHeld ? "remove" : "skip",
  };
  const show = async (load: (signal: AbortSignal) => Promise<Shown>) => {
    choose(choice);
    const { signal } = loading.current = new AbortController();
    setLoading(true);
    const result = await load(signal).then((shown) => ({ shown }), (error) => ({ problem: problemOf(error) }));
    if (signal.aborted) return;
    setLoading(false);
    update(result);
  };
  const showChoice = () =>
    show(async (signal) => {
      const { revision, caveat } = await momentOf(prefix, choice);
      const source = historySource(etcd, prefix, revision);
      const preview = await previewOf(revision, await planRollback(etcd, source, { prefix, leases, signal }));
      return { preview, caveat };
    });
  const showUndo = ({ plan }: Preview) =>
    show(async (signal) => ({
      preview: await previewOf(plan.baseRevision, await planUndo(etcd, plan, { leases, signal })),
    }));
  const apply = (preview: Preview, isContinued = false): Promise<Written> => {
    // The progress is shown on the screen, so the dialog closes first.
    ask(undefined);
    choose(choice);
    const kept = runs.get(name, () => signal(undefined));
    return execute(preview, isContinued, (run) => kept.value = run).then(
      (run) => ({ text: `Rollback of ${name}: ${outcomeText(run)}.` }),
      (error) => {
        update({ problem: problemOf(error) });
        return { text: `The rollback of ${name} stopped before its end.` };
      },
    );
  };
  const confirm = (preview: Preview) =>
    ask({
      title: `Roll back to revision ${count(preview.revision)}?`,
      text: `This changes ${counted(preview.plan.changeCount, "key")} under ${name}. Keys that changed since the ` +
        "preview are left alone. You can undo it here until you reload the page, or later until the history is compacted.",
      action: `Change ${counted(preview.plan.changeCount, "key")}`,
      confirmation: name || "all keys",
      run: () => apply(preview),
    });

  const isWriting = run?.state === "writing";
  return (
    <section class="section" aria-label="Rollback">
      <h2>Rollback</h2>
      <p class="quiet">
        Restores the keys under <span class="mono wrap">{name}</span> to an earlier state. The preview changes nothing.
        {" "}
        {new PrefixCheck(prefix).note}
      </p>
      <ChoiceForm choice={choice} isDisabled={isWriting} onChange={choose} onSubmit={showChoice} />
      {problem !== "" && <Problem text={problem} />}
      {run !== undefined && shown === undefined && !isLoading && (
        <RunView
          run={run}
          onContinue={() => write(() => apply(run.preview, true))}
          onUndo={() => showUndo(run.preview)}
        />
      )}
      {isLoading && <p class="quiet" role="status">Comparing</p>}
      {shown !== undefined && (
        <>
          {shown.caveat !== undefined && <p>{shown.caveat}</p>}
          <PreviewView preview={shown.preview} />
          {shown.preview.plan.changeCount > 0 && shown.preview.findings.obstacles.length === 0 &&
            (mayWrite.value
              ? (
                <div class="tools">
                  <button type="button" class="danger" onClick={() => confirm(shown.preview)}>Roll back</button>
                </div>
              )
              : <p class="quiet">This console is read-only. The command keelson rollback writes these changes.</p>)}
        </>
      )}
    </section>
  );
}

interface ChoiceFormProps {
  readonly choice: Choice;
  readonly isDisabled: boolean;
  readonly onChange: (choice: Choice) => void;
  readonly onSubmit: () => void;
}

function ChoiceForm({ choice, isDisabled, onChange, onSubmit }: ChoiceFormProps) {
  const { label, type, min, step } = INPUTS[choice.by];
  const submit = (event: Event) => {
    event.preventDefault();
    onSubmit();
  };
  const select = (by: Choice["by"]) => onChange({ ...choice, by, text: INPUTS[by].initial });
  return (
    <form class="tools" onSubmit={submit}>
      <select
        aria-label="Select the state by"
        value={choice.by}
        disabled={isDisabled}
        onChange={(event) => select(event.currentTarget.value as Choice["by"])}
      >
        {Object.entries(INPUTS).map(([by, input]) => <option key={by} value={by}>{input.label}</option>)}
      </select>
      <input
        key={choice.by}
        aria-label={label}
        type={type}
        min={min}
        step={step}
        value={choice.text}
        required
        disabled={isDisabled}
        onInput={(event) => onChange({ ...choice, text: event.currentTarget.value })}
      />
      <button type="submit" class="primary" disabled={isDisabled}>Preview</button>
      <label class="check">
        <input
          type="checkbox"
          checked={choice.restoresLeased}
          disabled={isDisabled}
          onChange={(event) => onChange({ ...choice, restoresLeased: event.currentTarget.checked })}
        />
        Restore keys that had a lease
      </label>
      <label class="check">
        <input
          type="checkbox"
          checked={choice.removesHeld}
          disabled={isDisabled}
          onChange={(event) => onChange({ ...choice, removesHeld: event.currentTarget.checked })}
        />
        Remove keys that are on a lease
      </label>
    </form>
  );
}

async function momentOf(prefix: Uint8Array, { by, text }: Choice): Promise<{ revision: number; caveat?: string }> {
  if (by === "revision") return { revision: Math.min(Number(text), Number.MAX_SAFE_INTEGER) };
  const ms = by === "time" ? new Date(text).getTime() : Date.now() - Number(text) * 60_000;
  // Start with a linearizable read, so that the member has applied every revision that the next request refers to.
  await currentRevision(etcd, prefix);
  return await momentAt(etcd, Math.max(0, ms));
}

function problemOf(error: unknown): string {
  if (!(error instanceof RollbackError)) return explain(error);
  const key = error.key === undefined ? "" : ` (${shownKey(error.key)})`;
  return `Cannot roll back: ${error.message}${key}. ${ADVICE[error.kind] ?? ""}`;
}
