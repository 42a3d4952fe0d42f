/** Rolls one prefix back from the cluster's history: choose a state, see the difference, confirm. */

import { type Signal, signal } from "@preact/signals";
import {
  currentRevision,
  historySource,
  type LeasePolicy,
  momentAt,
  planRollback,
  planUndo,
  PrefixCheck,
  SKIP_LEASED,
} from "../../../client/rollback/mod.ts";
import { Kept } from "../../kept.ts";
import { etcd } from "../../session.ts";
import { ask } from "../ask.tsx";
import { count, counted } from "../format.ts";
import { type Compare, Comparison } from "./comparison.tsx";
import { type Preview, previewOf } from "./preview.tsx";
import { execute, outcomeText, type Run, RunView } from "./run.tsx";
import { shownKey } from "../names.ts";
import { write, type Written } from "../write.tsx";

/** The number of prefixes whose rollback is kept. Each may hold a plan of up to 512 MiB. */
const ROLLBACKS_MAX = 8;

const INPUTS = {
  minutes: { label: "Minutes ago", type: "number", min: 0, step: "any", initial: "10" },
  time: { label: "Local time", type: "datetime-local", min: undefined, step: 1, initial: "" },
  revision: { label: "Revision", type: "number", min: 1, step: 1, initial: "" },
} as const;

interface Choice {
  readonly by: keyof typeof INPUTS;
  readonly text: string;
  readonly restoresLeased: boolean;
  readonly removesHeld: boolean;
}

interface State {
  readonly choice: Choice;
  /** The preview that is open. Its result is not kept, because the keys may change while another screen is shown. */
  readonly compare?: Compare;
}

const INITIAL: State = {
  choice: { by: "minutes", text: INPUTS.minutes.initial, restoresLeased: false, removesHeld: false },
};

const states = new Kept<Signal<State>>(ROLLBACKS_MAX);
/** The last run of each prefix. It is kept apart, so that prefixes that were only looked at cannot displace an undo. */
const runs = new Kept<Signal<Run | undefined>>(ROLLBACKS_MAX);

export function Rollback({ prefix }: { readonly prefix: Uint8Array }) {
  const name = shownKey(prefix);
  const state = states.get(name, () => signal(INITIAL));
  const { choice, compare } = state.value;
  const run = runs.find(name)?.value;

  // Changing an input closes the preview, which would no longer match the form.
  const choose = (next: Choice) => state.value = { choice: next };
  const leases: LeasePolicy = {
    ...choice.restoresLeased ? { live: "attach", expired: "detach" } : SKIP_LEASED,
    held: choice.removesHeld ? "remove" : "skip",
  };
  const show = (compare: Compare) => state.value = { choice, compare };
  const showChoice = () => {
    const askedMs = Date.now();
    show(async (signal) => {
      const { revision, caveat } = await momentOf(prefix, choice, askedMs);
      const source = historySource(etcd, prefix, revision);
      const preview = await previewOf(revision, await planRollback(etcd, source, { prefix, leases, signal }));
      return { preview, caveat };
    });
  };
  const showUndo = ({ plan }: Preview) =>
    show(async (signal) => ({
      preview: await previewOf(plan.baseRevision, await planUndo(etcd, plan, { leases, signal })),
    }));
  const apply = async (preview: Preview, isContinued = false): Promise<Written> => {
    // The progress is shown on the screen, so the dialog closes first.
    ask(undefined);
    choose(choice);
    const kept = runs.get(name, () => signal(undefined));
    const ended = await execute(preview, isContinued, (run) => kept.value = run);
    if (ended.state === "stopped") return { text: `The rollback of ${name} stopped before its end.` };
    return { text: `Rollback of ${name}: ${outcomeText(ended)}.` };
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
      {run !== undefined && (compare === undefined || run.state === "stopped") && (
        <RunView
          run={run}
          onContinue={() => write(() => apply(run.preview, true))}
          onUndo={() => showUndo(run.preview)}
        />
      )}
      {compare !== undefined && <Comparison compare={compare} onConfirm={confirm} onClose={() => choose(choice)} />}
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

/** "Minutes ago" counts back from `askedMs`, so that a repeated comparison restores the same state. */
async function momentOf(
  prefix: Uint8Array,
  { by, text }: Choice,
  askedMs: number,
): Promise<{ revision: number; caveat?: string }> {
  if (by === "revision") return { revision: Math.min(Number(text), Number.MAX_SAFE_INTEGER) };
  const ms = by === "time" ? new Date(text).getTime() : askedMs - Number(text) * 60_000;
  // Start with a linearizable read, so that the member has applied every revision that the next request refers to.
  await currentRevision(etcd, prefix);
  return await momentAt(etcd, Math.max(0, ms));
}
