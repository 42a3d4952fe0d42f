/** The writing of a rollback, and its result. */

import { KV } from "../../../client/messages/mod.ts";
import { prefixRange } from "../../../client/mod.ts";
import {
  applyPlan,
  changedBesides,
  type Conflict,
  deletionsInHistory,
  type Outcome,
  planRest,
} from "../../../client/rollback/mod.ts";
import { go } from "../../route.ts";
import { etcd, isOutage } from "../../session.ts";
import { count, time } from "../format.ts";
import type { Preview } from "./preview.tsx";
import { shownKey } from "../names.ts";
import { problemOf } from "./problem.ts";
import { Rows } from "../rows.tsx";
import { Problem } from "../screen.tsx";
import { useLoaded } from "../use_loaded.ts";
import { writer } from "../writer.ts";

/** Why a run has stopped. */
interface Stop {
  readonly timeMs: number;
  readonly isOutage: boolean;
  readonly problem: string;
}

export interface Run {
  readonly preview: Preview;
  readonly state: "writing" | "stopped" | "finished";
  readonly stop?: Stop;
  readonly outcome: Outcome | undefined;
  readonly conflicts: readonly Conflict[];
  /** The keys outside the plan that clients have changed since the preview; undefined if that could not be read. */
  readonly others: readonly Uint8Array[] | undefined;
}

/** Writes the plan, and resolves to the finished or stopped run. This continues on other screens. */
export async function execute(preview: Preview, isContinued: boolean, onChange: (run: Run) => void): Promise<Run> {
  const conflicts: Conflict[] = [];
  let run: Run = { preview, state: "writing", outcome: undefined, conflicts, others: [] };
  const report = (change: Partial<Run>) => onChange(run = { ...run, ...change });
  report({});
  try {
    const { plan } = preview;
    const onConflict = (conflict: Conflict) => void conflicts.push(conflict);
    const deletions = deletionsInHistory(etcd, plan);
    const rest = isContinued ? await planRest(etcd, plan, { onConflict, deletions }) : plan;
    const outcome = await applyPlan(writer, rest, { onConflict, onProgress: (outcome) => report({ outcome }) });
    report({ state: "finished", outcome, others: await changedBesides(etcd, plan).catch(() => undefined) });
  } catch (error) {
    report({ state: "stopped", stop: { timeMs: Date.now(), isOutage: isOutage(error), problem: problemOf(error) } });
  }
  return run;
}

function uncertainCountOf({ conflicts }: Run): number {
  return conflicts.filter(({ isUncertain }) => isUncertain).length;
}

/** The run must have an outcome. */
export function outcomeText(run: Run): string {
  const outcome = run.outcome!;
  const uncertainCount = uncertainCountOf(run);
  const rest = [
    [outcome.alreadyDone, "already in place"],
    [outcome.conflicts - uncertainCount + (run.others?.length ?? 0), "changed by other clients meanwhile"],
    [uncertainCount, "not restored"],
    [outcome.leaseSkipped, "skipped because a lease expired meanwhile"],
    [outcome.leaseDetached, "detached from a lease that expired meanwhile"],
  ] as const;
  return [
    `${count(outcome.create)} created, ${count(outcome.update)} updated, ${count(outcome.delete)} deleted`,
    ...rest.filter(([number]) => number > 0).map(([number, text]) => `${count(number)} ${text}`),
  ].join(", ");
}

function headOf({ state, outcome, conflicts, others }: Run): string {
  if (state === "writing") return "Rolling back";
  if (state === "stopped") return "Stopped while rolling back";
  if (outcome!.conflicts + outcome!.leaseSkipped + (others?.length ?? 0) === 0) return "Rolled back";
  const restoredCount = outcome!.create + outcome!.update + outcome!.delete + outcome!.alreadyDone;
  const isAnyRestored = restoredCount > 0 || conflicts.some(({ isOverwritten }) => isOverwritten);
  return isAnyRestored ? "Partly rolled back" : "Nothing was rolled back";
}

/** Shows the error of an outage for as long as the cluster cannot serve the prefix. */
function Outage({ prefix }: { readonly prefix: Uint8Array }) {
  const { problem } = useLoaded(() => etcd.call(KV.range, { ...prefixRange(prefix), count_only: true }), []);
  return <Problem text={problem} />;
}

/** Only another write can tell whether a refusal still applies, so it is shown as a past event, with its time. */
function StopView({ stop, prefix }: { readonly stop: Stop; readonly prefix: Uint8Array }) {
  if (!stop.isOutage) return <Problem text={`The attempt at ${time(stop.timeMs)} failed. ${stop.problem}`} />;
  return (
    <>
      <p>An outage interrupted it at {time(stop.timeMs)}.</p>
      <Outage prefix={prefix} />
    </>
  );
}

interface RunViewProps {
  readonly run: Run;
  readonly onContinue: () => void;
  readonly onUndo: () => void;
}

export function RunView({ run, onContinue, onUndo }: RunViewProps) {
  const { preview, state, stop, outcome, conflicts, others } = run;
  const listed: Pick<Conflict, "key" | "isOverwritten" | "isUncertain">[] = [
    ...conflicts.toSorted((a, b) => Number(b.isOverwritten) - Number(a.isOverwritten)),
    ...(others ?? []).map((key) => ({ key, isOverwritten: false })),
  ];
  return (
    <>
      <p role="status">
        {headOf(run)} to revision {count(preview.revision)}
        {outcome === undefined ? "" : `: ${outcomeText(run)}`}. The state before it is revision{" "}
        {count(preview.plan.baseRevision)}.
      </p>
      {stop !== undefined && <StopView stop={stop} prefix={preview.plan.prefix} />}
      {uncertainCountOf(run) > 0 && (
        <p>
          The history has been compacted, so it no longer shows whether some keys were never written, or were deleted
          afterwards. The command keelson rollback --from can restore them from a backup or a snapshot.
        </p>
      )}
      {others === undefined && <p>Keys outside the preview could not be checked for changes by other clients.</p>}
      {listed.length > 0 && (
        <div class="listing">
          <Rows
            label="Keys that differ from the preview"
            scope={String(preview.plan.baseRevision)}
            head={<span>Keys that differ from the preview</span>}
            rows={listed}
            chosen={-1}
            onChoose={({ key }) => go("history", { key: shownKey(key) })}
            draw={({ key, isOverwritten, isUncertain }) => (
              <>
                <span class={isOverwritten || isUncertain ? "tag bad" : "tag warn"}>
                  {isOverwritten ? "Overwritten" : isUncertain ? "Not restored" : "Left alone"}
                </span>
                <span class="mono cut">{shownKey(key)}</span>
              </>
            )}
          />
        </div>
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
