/** What must never happen in a deployment. The first violation ends a run. `exemptions.ts` has the exceptions. */

export const RULES = {
  "loss": "an acknowledged write is gone, although a disk or the backup kept it and no operator gave it up",
  "stale": "a linearizable read misses an acknowledged write",
  "revision": "two writes that are both owed got one revision",
  "response": "a lease, a watch or a transaction gives a wrong result in a whole cluster",
  "foreign": "the cluster serves a write that was made to its staging copy",
  "diverged": "members that serve together hold different data",
  "fork": "disks that are in conflict and have seen each other are not kept apart",
  "crash": "a process ends by a fault of its own",
  "memory": "the kernel kills a process for its memory",
  "busy": "members exchange messages without end, and without progress",
  "harm": "a cluster that has lost nothing needs an operator, or a member its identity",
  "refused":
    "a request within the limits fails in a calm cluster, or a write stays refused although a remedy is automatic",
  "silent": "requests fail, and `status` does not say so",
  "advice": "`status` gives no advice, or its advice does not help",
  "limit": "a tenant exceeds its limit",
  "promise": "a limit of the manual takes effect too early, too late, after the wrong wait, or is shown wrongly",
  "command": "a command does not do what it prints",
  "backup": "the backup cannot restore what it should have",
} as const;

export type Rule = keyof typeof RULES;

export class Violation extends Error {
  constructor(rule: Rule, text: string) {
    super(`${rule}: ${text}`);
  }
}
