/** The difference that a rollback would write. */

import { useState } from "preact/hooks";
import { keyText } from "../../base/text/key_text.ts";
import {
  type Change,
  checkPlan,
  copyOf,
  type Findings,
  kindOf,
  type Plan,
  planNotes,
} from "../../client/rollback/mod.ts";
import { etcd } from "../session.ts";
import { Diff } from "./diff.tsx";
import { count, counted, size } from "./format.ts";
import { Fact, Problem } from "./screen.tsx";

/** The maximum number of changes that a preview lists. */
const SAMPLE_COUNT_MAX = 50;
/** The limit on the total size of the values in a preview. */
const SAMPLE_SIZE_MAX = 16 * 1024 * 1024;

const LEASE_ADVICE = {
  held: "The option above deletes such keys, or takes them off the lease.",
  expired: "The option above restores such keys without a lease.",
  live: "The option above returns such keys to their lease.",
};

const NOTHING = new Uint8Array(0);
const TAGS = { create: ["good", "Create"], update: ["", "Update"], delete: ["bad", "Delete"] } as const;

export interface Preview {
  readonly revision: number;
  readonly plan: Plan;
  readonly sample: readonly Change[];
  readonly findings: Findings;
}

/** `revision` is the revision whose state the plan restores. */
export async function loadPreview(
  revision: number,
  makePlan: (onChange: (change: Change) => void) => Promise<Plan>,
): Promise<Preview> {
  const sample: Change[] = [];
  let sampleSize = 0;
  const onChange = (change: Change) => {
    if (sample.length === SAMPLE_COUNT_MAX || sampleSize > SAMPLE_SIZE_MAX) return;
    sample.push(copyOf(change));
    sampleSize += (change.before?.value.length ?? 0) + (change.after?.value.length ?? 0);
  };
  const plan = await makePlan(onChange);
  return { revision, plan, sample, findings: await checkPlan(etcd, plan) };
}

export function PreviewView({ preview: { revision, plan, sample, findings } }: { readonly preview: Preview }) {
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
      {changeCount === 0 && <p>Nothing to change.</p>}
      {sample.map((change) => <ChangeRow key={keyText(change.key)} change={change} />)}
      {changeCount > sample.length && <p class="quiet">And {counted(changeCount - sample.length, "more key")}.</p>}
    </>
  );
}

function ChangeRow({ change }: { readonly change: Change }) {
  const [isOpen, setOpen] = useState(false);
  const [tone, label] = TAGS[kindOf(change)];
  const name = keyText(change.key);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <span class={`tag c5 ${tone}`}>{label}</span> <span class="mono wrap">{name}</span>
      </summary>
      {isOpen && (
        <Diff
          keyName={name}
          before={change.before?.value ?? NOTHING}
          after={change.after?.value ?? NOTHING}
        />
      )}
    </details>
  );
}
