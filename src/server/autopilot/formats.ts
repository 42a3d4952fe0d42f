/** Validation of what the autopilot reads: the reports of peers, and its own record on disk (both frozen). */

import * as v from "valibot";
import { attempt } from "../../base/errors/attempt.ts";
import type { Report } from "../../cluster/autopilot/mod.ts";
import {
  type FailoverLog,
  type Hold,
  type Incarnation,
  isFailoverLog,
  isHold,
  isIncarnation,
  isMemberId,
  parseUrls,
} from "../../cluster/membership/mod.ts";

const Id = v.pipe(
  v.string(),
  v.check((text) => /^[1-9a-f][0-9a-f]{0,15}$/.test(text) && isMemberId(BigInt(`0x${text}`))),
);
const Count = v.pipe(v.number(), v.integer(), v.minValue(0));
const Identity = { disk: Id, name: v.string(), peerUrl: v.pipe(v.string(), v.check(isPeerUrl)) };
const Plan = v.object({
  token: v.string(),
  founders: v.pipe(v.array(v.object(Identity)), v.minLength(1)),
  restores: v.boolean(),
});
const Members = v.array(v.object({ id: Id, name: v.string(), peerUrls: v.array(v.string()), isLearner: v.boolean() }));

const Position = v.object({ term: Count, index: Count });

const ReportSchema = v.object({
  ...Identity,
  instance: v.string(),
  size: Count,
  entries: v.optional(v.array(Identity.peerUrl)),
  listed: v.optional(v.array(Identity.peerUrl)),
  priority: Count,
  hasStalled: v.optional(v.boolean()),
  stage: v.picklist(["empty", "starting", "member"]),
  plan: v.optional(Plan),
  joins: v.optional(Id),
  wasMember: v.boolean(),
  backup: v.picklist(["none", "unknown", "empty", "present"]),
  restoresIfEmpty: v.boolean(),
  cluster: v.optional(v.object({
    clusterId: Id,
    memberId: Id,
    isLeader: v.boolean(),
    hasLeader: v.boolean(),
    isReady: v.boolean(),
    stalledMs: v.number(),
    appliedIndex: Count,
    members: Members,
    removed: v.array(Id),
    connectedIds: v.array(Id),
    acknowledged: v.optional(Count),
  })),
  data: v.optional(v.object({
    history: v.custom<Incarnation>(isIncarnation),
    supersededBy: v.optional(v.string()),
    hold: v.optional(v.custom<Hold>(isHold)),
    memberId: Id,
    term: Count,
    log: v.custom<FailoverLog>(isFailoverLog),
    last: Position,
    lastWrite: Position,
    appliedIndex: Count,
    revision: Count,
    members: Members,
    isChanging: v.boolean(),
    state: v.picklist(["held", "stopped", "running", "serving"]),
  })),
});

const RecordSchema = v.object({
  /** See `Report.disk`. From the stage "begun" on, this is the member ID. */
  disk: Id,
  /** In "decided" the member will found or join a cluster, and may have no WAL yet. In "begun" it has had a WAL. */
  stage: v.picklist(["empty", "decided", "begun", "removed"]),
  plan: v.optional(Plan),
  joined: v.optional(v.object({ clusterId: Id, members: Members })),
  /** In the stage "removed": the name of the directory that the data goes to. */
  aside: v.optional(v.pipe(v.string(), v.regex(/^removed-[\w-]+$/))),
});

export type DiskRecord = Omit<v.InferOutput<typeof RecordSchema>, "plan" | "joined"> & {
  readonly plan?: Report["plan"];
  readonly joined?: Pick<NonNullable<Report["cluster"]>, "clusterId" | "members"> | undefined;
};

export function parseReport(text: string): Report | undefined {
  return parse(ReportSchema, text);
}

export function parseRecord(text: string): DiskRecord | undefined {
  return parse(RecordSchema, text);
}

function parse<Schema extends v.GenericSchema>(schema: Schema, text: string): v.InferOutput<Schema> | undefined {
  return attempt(() => v.parse(schema, JSON.parse(text)));
}

function isPeerUrl(text: string): boolean {
  return attempt(() => parseUrls([text])[0].path) === "";
}
