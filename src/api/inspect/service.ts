import { prefixEnd } from "../../base/bytes.ts";
import { Inspect } from "../../gen/keelson/v1/inspect_pb.ts";
import { ownError } from "../../transport/rpc/call/mod.ts";
import type { AuditSubject } from "../declaration.ts";
import { fromMember } from "../errors.ts";
import type { MemberHost } from "../host.ts";
import { implement } from "../implement.ts";
import { askAll } from "./all_members.ts";
import type { ClusterEvents } from "./events.ts";
import { history, listFolder, listLeases } from "./keys.ts";
import { lastRenewals } from "./last_renewals.ts";
import { largestKey, search, space } from "./long.ts";
import { Overviews } from "./overview.ts";
import { LongOperations } from "./progress.ts";
import type { SlowCalls } from "./slow_calls.ts";
import { top } from "./top.ts";
import { type ServedPages, whoAmI } from "./who_am_i.ts";

export interface InspectOptions extends ServedPages {
  /** The cluster events that the overview lists. Default: none. */
  readonly events?: ClusterEvents;
}

export interface InspectHost extends MemberHost, InspectOptions {
  readonly slowCalls: SlowCalls;
}

/**
 * The options that the Inspect methods share. They read this member's local state, so a learner or a member that is
 * behind can serve them.
 */
const LOCAL_READ = { effect: "read", onLearner: true, whileBehind: true } as const;

const setUp = (host: InspectHost) => {
  const { member, clock, events, slowCalls } = host;
  const operations = new LongOperations(member.facade, clock);
  const overviews = new Overviews(member, clock, events);
  return { member, headers: member.facade, pages: host, slowCalls, operations, overviews };
};

export const inspectService = implement(Inspect, setUp, {
  whoAmI: {
    ...LOCAL_READ,
    access: "request",
    needsNoUser: true,
    handle: (_, { member, pages, caller }) => whoAmI(member, pages, caller),
  },
  overview: {
    ...LOCAL_READ,
    access: "user",
    servesSetup: true,
    handle: (_, { overviews, call, caller }) => overviews.follow(call, caller),
  },
  listFolder: { ...LOCAL_READ, access: "request", servesGuests: true, audit: aboutPrefix, handle: listFolder },
  history: {
    ...LOCAL_READ,
    access: "request",
    audit: ({ key }) => ({ keys: [{ use: "read", key }] }),
    handle: history,
  },
  listLeases: { access: "user", effect: "read", handle: listLeases },
  listUsers: {
    access: "admin",
    effect: "read",
    async handle({ name, role }, { member, call }) {
      const users = await member.facade.access.readUsers(name, role, call);
      if (typeof users === "string") throw fromMember(users);
      return { users: users.map(({ name, options }) => ({ name, noPassword: options?.noPassword })) };
    },
  },
  revisionAt: {
    ...LOCAL_READ,
    access: "user",
    handle: ({ timeMs }, { member }) => member.revisionAt(Math.min(Number(timeMs), Number.MAX_SAFE_INTEGER)),
  },
  search: { ...LOCAL_READ, access: "request", audit: aboutPrefix, handle: search },
  space: { ...LOCAL_READ, access: "request", audit: aboutPrefix, handle: space },
  largestKey: { ...LOCAL_READ, access: "monitor", handle: largestKey },
  slowCalls: {
    ...LOCAL_READ,
    access: "user",
    handle: (_, { slowCalls, call, caller }) => slowCalls.follow(call, caller),
  },
  top: { ...LOCAL_READ, access: "monitor", handle: top },
  clients: {
    ...LOCAL_READ,
    access: "monitor",
    async handle({ filter }, { member }) {
      const { heard, unheardMembers } = await askAll(member.members, (id) => member.clientsOf(id, filter));
      const members = heard.map(({ name, report }) => ({ ...report, member: name }));
      const { serials, generations } = member.revokedCertificates.current;
      const users = Array.from(generations, ([user, generation]) => ({ user, generation }));
      const revocations = [
        ...users.filter(({ user }) => filter === "" || user === filter),
        ...[...serials].filter((serial) => filter === "" || serial === filter).map((serial) => ({ serial })),
      ];
      return { members, unheardMembers, revocations };
    },
  },
  lastRenewals: { ...LOCAL_READ, access: "monitor", handle: lastRenewals },
  secretUse: {
    ...LOCAL_READ,
    access: "monitor",
    async handle({ ca }, { member }) {
      const { heard, unheardMembers } = await askAll(member.members, (id) => member.secretUseOf(id, ca));
      return { members: heard.map(({ name, report }) => ({ ...report, member: name })), unheardMembers };
    },
  },
  series: {
    ...LOCAL_READ,
    access: "user",
    async handle({ isDay, memberId }, { member }) {
      const series = await member.seriesOf(memberId || member.id, isDay);
      if (series === undefined) throw ownError("TIME_SERIES_UNAVAILABLE");
      return series;
    },
  },
});

function aboutPrefix({ prefix }: { readonly prefix: Uint8Array }): AuditSubject {
  return { keys: [{ use: "read", key: prefix, rangeEnd: prefixEnd(prefix) }] };
}
