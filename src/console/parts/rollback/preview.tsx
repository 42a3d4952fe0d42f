/** The difference that a rollback would write. */

import { useState } from "preact/hooks";
import { type Change, checkPlan, type Findings, kindOf, type Plan, planNotes } from "../../../client/rollback/mod.ts";
import { etcd } from "../../session.ts";
import { Diff } from "../diff.tsx";
import { count, counted, size } from "../format.ts";
import { shownKey } from "../names.ts";
import { Rows } from "../rows.tsx";
import { Fact, Problem } from "../screen.tsx";

const LEASE_ADVICE = {
  held: "The option above deletes such keys, or takes them off the lease.",
  expired: "The option above restores such keys without a lease.",
  live: "The option above returns such keys to their lease.",
};

const TAGS = { create: ["good", "Create"], update: ["", "Update"], delete: ["bad", "Delete"] } as const;

export interface Preview {
  readonly revision: number;
  readonly plan: Plan;
  /** All changes of the plan, with those that destroy data first. */
  readonly changes: readonly Change[];
  readonly findings: Findings;
}

/** `revision` is the revision whose state the plan restores. */
export async function previewOf(revision: number, plan: Plan): Promise<Preview> {
  const all = (await Array.fromAsync(plan.spool.read())).flat();
  const changes = ["delete", "update", "create"].flatMap((kind) => all.filter((change) => kindOf(change) === kind));
  return { revision, plan, changes, findings: await checkPlan(etcd, plan) };
}

interface PreviewViewProps {
  readonly preview: Preview;
  /** Whether keys have changed since the preview was made. */
  readonly isOutdated: boolean;
}

export function PreviewView({ preview, isOutdated }: PreviewViewProps) {
  const { revision, plan, findings } = preview;
  const { summary, changeCount } = plan;
  const facts = [
    ["Back to revision", count(revision)],
    ["To create", count(summary.create)],
    ["To update", count(summary.update)],
    ["To delete", count(summary.delete)],
    ["Unchanged", count(summary.unchanged)],
    ["To write", size(summary.writeSize)],
  ];
  return (
    <>
      <dl class="facts">
        {facts.map(([name, value]) => <Fact key={name} name={name}>{value}</Fact>)}
      </dl>
      {planNotes(summary, LEASE_ADVICE).map((note) => <p key={note}>{note}</p>)}
      {[...findings.doubts, ...findings.warnings].map((text) => <p key={text}>{text}</p>)}
      {findings.obstacles.map((text) => <Problem key={text} text={text} />)}
      {summary.conflicts > 0 && (
        <p>Other clients have changed {counted(summary.conflicts, "key")} since, which will be left alone.</p>
      )}
      {changeCount > 0 && <Changes key={preview} preview={preview} />}
      {changeCount === 0 && !isOutdated && <p>Nothing to change.</p>}
      {isOutdated && (
        <p role="status">
          <span class="tag warn">Out of date</span> This preview compares with revision{" "}
          {count(plan.baseRevision)}. A rollback leaves keys alone that have changed since.
        </p>
      )}
    </>
  );
}

function Changes({ preview: { revision, plan, changes } }: { readonly preview: Preview }) {
  const [chosen, setChosen] = useState(-1);
  const change: Change | undefined = changes[chosen];
  return (
    <>
      <div class="listing">
        <Rows
          label="Changes, deletions first"
          scope={`${shownKey(plan.prefix)} ${revision} ${plan.baseRevision}`}
          head={
            <>
              <span class="c5">Change</span>
              <span>Key</span>
            </>
          }
          rows={changes}
          chosen={chosen}
          onChoose={(_, index) => setChosen(index)}
          draw={(change) => {
            const [tone, label] = TAGS[kindOf(change)];
            return (
              <>
                <span class={`tag c5 ${tone}`}>{label}</span>
                <span class="mono cut">{shownKey(change.key)}</span>
              </>
            );
          }}
        />
      </div>
      {change === undefined ? <p class="quiet small">Select a key to see its difference.</p> : (
        <>
          <h3 class="mono wrap">{shownKey(change.key)}</h3>
          <Diff
            key={chosen}
            keyName={shownKey(change.key)}
            before={change.before?.value}
            after={change.after?.value}
          />
        </>
      )}
    </>
  );
}
