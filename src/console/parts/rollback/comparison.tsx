/** Keeps a preview true: it compares the keys anew whenever it is shown, and says when they change afterwards. */

import { useState } from "preact/hooks";
import { isManaged, type Plan, RollbackError } from "../../../client/rollback/mod.ts";
import { etcd, mayWrite } from "../../session.ts";
import { Problem } from "../screen.tsx";
import { useLoaded, useRunning } from "../use_loaded.ts";
import { type Preview, PreviewView } from "./preview.tsx";
import { problemOf } from "./problem.ts";

/** Compares the current keys with the state that the user has selected. */
export type Compare = (signal: AbortSignal) => Promise<{ preview: Preview; caveat?: string | undefined }>;

interface ComparisonProps {
  readonly compare: Compare;
  readonly onConfirm: (preview: Preview) => void;
  readonly onClose: () => void;
}

export function Comparison({ compare, onConfirm, onClose }: ComparisonProps) {
  const load: Compare = (signal) =>
    compare(signal).catch((error) => {
      throw error instanceof RollbackError ? new Error(problemOf(error), { cause: error }) : error;
    });
  const { value, problem, isLoading, reload } = useLoaded(load, [compare]);
  const preview = isLoading ? undefined : value?.preview;
  const isOutdated = useIsOutdated(preview?.plan);
  const isPossible = preview !== undefined && preview.plan.changeCount > 0 && preview.findings.obstacles.length === 0;
  return (
    <>
      <Problem text={problem} />
      {isLoading && <p class="quiet" role="status">Comparing</p>}
      {preview !== undefined && (
        <>
          {value?.caveat !== undefined && <p>{value.caveat}</p>}
          <PreviewView preview={preview} isOutdated={isOutdated} />
        </>
      )}
      {isPossible && !mayWrite.value && (
        <p class="quiet">This console is read-only. The command keelson rollback writes these changes.</p>
      )}
      <div class="tools">
        {isPossible && mayWrite.value && (
          <button type="button" class="danger" onClick={() => onConfirm(preview)}>Roll back</button>
        )}
        <button type="button" onClick={onClose}>Close the preview</button>
        {isOutdated && <button type="button" onClick={reload}>Compare again</button>}
      </div>
    </>
  );
}

/** Whether a key under the plan's prefix may have changed since the plan was made. */
function useIsOutdated(plan: Plan | undefined): boolean {
  const [outdated, setOutdated] = useState<Plan>();
  useRunning(async (signal) => {
    if (plan === undefined) return;
    // If the watch fails, as after a compaction, changes would go unnoticed. The plan then counts as outdated too.
    await firstChange(plan, signal).catch(() => {});
    if (!signal.aborted) setOutdated(plan);
  }, [plan]);
  return plan !== undefined && plan === outdated;
}

async function firstChange({ prefix, baseRevision }: Plan, signal: AbortSignal): Promise<void> {
  for await (const event of etcd.watch(prefix, { signal, fromRevision: baseRevision + 1 })) {
    if (event.type === "reset") return;
    const key = event.type === "put" ? event.entry.keyBytes : event.keyBytes;
    if (isManaged(prefix, key)) return;
  }
}
