/** Rolls one prefix back from the cluster's history: choose a state, see the difference, confirm. */

import { useEffect, useRef, useState } from "preact/hooks";
import { keyText } from "../../base/text/key_text.ts";
import {
  applyPlan,
  type Conflict,
  currentRevision,
  historySource,
  type LeasePolicy,
  momentAt,
  type Outcome,
  planRest,
  planRollback,
  planUndo,
  PrefixCheck,
  RollbackError,
  type RollbackErrorKind,
  SKIP_LEASED,
} from "../../client/rollback/mod.ts";
import { etcd, explain, mayWrite } from "../session.ts";
import { ask } from "./ask.tsx";
import { count, counted } from "./format.ts";
import { loadPreview, type Preview, PreviewView } from "./rollback_preview.tsx";
import { Problem } from "./screen.tsx";
import { write, type Written } from "./write.tsx";

/**
 * The maximum number of conflicting keys that are listed. Those that the rollback has overwritten are always listed.
 */
const CONFLICTS_MAX = 50;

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

interface Run {
  readonly preview: Preview;
  readonly state: "writing" | "stopped" | "finished";
  readonly outcome: Outcome | undefined;
  readonly conflicts: readonly Conflict[];
}

export function Rollback({ prefix }: { readonly prefix: Uint8Array }) {
  const [choice, setChoice] = useState<Choice>({
    by: "minutes",
    text: INPUTS.minutes.initial,
    restoresLeased: false,
    removesHeld: false,
  });
  const [shown, setShown] = useState<Shown | "loading">();
  const [run, setRun] = useState<Run>();
  const [problem, setProblem] = useState("");
  const loading = useRef<AbortController | undefined>(undefined);
  useEffect(() => () => loading.current?.abort(), []);
  const name = keyText(prefix);

  // Changing an input discards the preview, which would no longer match the form.
  const choose = (next: Choice) => {
    loading.current?.abort();
    setChoice(next);
    setShown(undefined);
    setProblem("");
  };
  const leases: LeasePolicy = {
    ...choice.restoresLeased ? { live: "attach", expired: "detach" } : SKIP_LEASED,
    held: choice.removesHeld ? "remove" : "skip",
  };
  const show = async (load: (signal: AbortSignal) => Promise<Shown>) => {
    choose(choice);
    const { signal } = loading.current = new AbortController();
    setShown("loading");
    try {
      const loaded = await load(signal);
      if (!signal.aborted) setShown(loaded);
    } catch (error) {
      if (signal.aborted) return;
      setShown(undefined);
      setProblem(problemOf(error));
    }
  };
  const showChoice = () =>
    show(async (signal) => {
      const { revision, caveat } = await momentOf(prefix, choice);
      const source = historySource(etcd, prefix, revision);
      const preview = await loadPreview(revision, (onChange) =>
        planRollback(etcd, source, { prefix, leases, signal, onChange }));
      return { preview, caveat };
    });
  const showUndo = ({ plan }: Preview) =>
    show(async (signal) => ({
      preview: await loadPreview(plan.baseRevision, (onChange) => planUndo(etcd, plan, { leases, signal, onChange })),
    }));
  const apply = (preview: Preview, isContinued = false): Promise<Written> => {
    // The progress is shown on the screen, so the dialog closes first.
    ask(undefined);
    choose(choice);
    return execute(preview, isContinued, setRun).then(
      (outcome) => ({ text: `Rollback of ${name}: ${outcomeText(outcome)}.` }),
      (error) => {
        setProblem(problemOf(error));
        return { text: `The rollback of ${name} stopped before its end.` };
      },
    );
  };
  const confirm = (preview: Preview) =>
    ask({
      title: `Roll back to revision ${count(preview.revision)}?`,
      text: `This changes ${counted(preview.plan.changeCount, "key")} under ${name}. Keys that changed since the ` +
        "preview are left alone. You can undo it while this screen is open, or until the history is compacted.",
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
      {run !== undefined && shown === undefined && (
        <RunView
          run={run}
          onContinue={() => write(() => apply(run.preview, true))}
          onUndo={() => showUndo(run.preview)}
        />
      )}
      {shown === "loading" && <p class="quiet" role="status">Comparing</p>}
      {typeof shown === "object" && (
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

interface RunViewProps {
  readonly run: Run;
  readonly onContinue: () => void;
  readonly onUndo: () => void;
}

function RunView({ run: { preview, state, outcome, conflicts }, onContinue, onUndo }: RunViewProps) {
  const head = { writing: "Rolling back", stopped: "Stopped while rolling back", finished: "Rolled back" }[state];
  return (
    <>
      <p role="status">
        {head} to revision {count(preview.revision)}
        {outcome === undefined ? "" : `: ${outcomeText(outcome)}`}. The state before it is revision{" "}
        {count(preview.plan.baseRevision)}.
      </p>
      {conflicts.map(({ key, isOverwritten }) => (
        <p key={keyText(key)}>
          <span class={isOverwritten ? "tag bad" : "tag warn"}>{isOverwritten ? "Overwritten" : "Left alone"}</span>
          {" "}
          <span class="mono wrap">{keyText(key)}</span>
        </p>
      ))}
      {outcome !== undefined && outcome.conflicts > conflicts.length && (
        <p class="quiet">And {counted(outcome.conflicts - conflicts.length, "more key")}.</p>
      )}
      {state !== "writing" && (
        <div class="tools">
          {state === "stopped" && <button type="button" class="primary" onClick={onContinue}>Continue</button>}
          <button type="button" onClick={onUndo}>Preview the undo</button>
        </div>
      )}
    </>
  );
}

async function momentOf(prefix: Uint8Array, { by, text }: Choice): Promise<{ revision: number; caveat?: string }> {
  if (by === "revision") return { revision: Math.min(Number(text), Number.MAX_SAFE_INTEGER) };
  const ms = by === "time" ? new Date(text).getTime() : Date.now() - Number(text) * 60_000;
  // Start with a linearizable read, so that the member has applied every revision that the next request refers to.
  await currentRevision(etcd, prefix);
  return await momentAt(etcd, Math.max(0, ms));
}

/** Writes the plan. This continues if the user opens another screen. */
async function execute(preview: Preview, isContinued: boolean, onChange: (run: Run) => void): Promise<Outcome> {
  const conflicts: Conflict[] = [];
  let outcome: Outcome | undefined;
  const report = (state: Run["state"]) => onChange({ preview, state, outcome, conflicts });
  report("writing");
  try {
    const onConflict = (conflict: Conflict) => {
      if (conflicts.length < CONFLICTS_MAX || conflict.isOverwritten) conflicts.push(conflict);
    };
    outcome = await applyPlan(etcd, isContinued ? await planRest(etcd, preview.plan, { onConflict }) : preview.plan, {
      onConflict,
      onProgress: (sofar) => {
        outcome = sofar;
        report("writing");
      },
    });
    report("finished");
    return outcome;
  } catch (error) {
    report("stopped");
    throw error;
  }
}

function outcomeText(outcome: Outcome): string {
  const others = [
    [outcome.alreadyDone, "already in place"],
    [outcome.conflicts, "changed by other clients meanwhile"],
    [outcome.leaseSkipped, "skipped because a lease expired meanwhile"],
    [outcome.leaseDetached, "detached from a lease that expired meanwhile"],
  ] as const;
  return [
    `${count(outcome.create)} created, ${count(outcome.update)} updated, ${count(outcome.delete)} deleted`,
    ...others.filter(([number]) => number > 0).map(([number, text]) => `${count(number)} ${text}`),
  ].join(", ");
}

function problemOf(error: unknown): string {
  if (!(error instanceof RollbackError)) return explain(error);
  const key = error.key === undefined ? "" : ` (${keyText(error.key)})`;
  return `Cannot roll back: ${error.message}${key}. ${ADVICE[error.kind] ?? ""}`;
}
