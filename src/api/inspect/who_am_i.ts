import type { MessageInitShape } from "@bufbuild/protobuf";
import { marksText } from "../../base/history/marks.ts";
import { ETCD_VERSION, KEELSON_VERSION } from "../../base/version.ts";
import { type FailoverLog, recentRanges } from "../../cluster/membership/mod.ts";
import { ConsoleMode, type WhoAmIResponseSchema } from "../../gen/keelson/v1/inspect_pb.ts";
import { type Caller, type Member, usersOf } from "../../member/mod.ts";

/** Whether the console is served at /console/, and whether it may write. */
export type ConsoleSetting = "on" | "read-only" | "off";

const MODES = { on: ConsoleMode.ON, "read-only": ConsoleMode.READ_ONLY, off: ConsoleMode.OFF };

export interface ServedPages {
  /** Returns the current value of `--console`, the mode of the web console. Default: off. */
  readonly console?: () => ConsoleSetting;
  /** `--http-keys`. Default: false. */
  readonly hasHttpKeys?: boolean;
  /** The URL of the gRPC endpoint, if it is not on the same port as the console. */
  readonly grpcUrl?: string;
}

/** Describes the caller, and never refuses one. A caller with an expired token is treated as unauthenticated. */
export function whoAmI(
  member: Member,
  served: ServedPages,
  caller: Caller,
): MessageInitShape<typeof WhoAmIResponseSchema> {
  const { access } = member.facade;
  const users = access.checkUser(caller) === undefined ? usersOf(caller) : [];
  const names = typeof users === "string" ? [] : users.map(({ username }) => username);
  const [user = ""] = names;
  const isKnown = !access.restricts(caller) || user !== "";
  const isAdmin = access.checkAdmin(caller) === undefined;
  return {
    user,
    isAccessControlEnabled: access.isEnabled,
    isAdmin,
    consoleMode: MODES[served.console?.() ?? "off"],
    hasHttpKeys: served.hasHttpKeys,
    grpcUrl: isKnown ? served.grpcUrl : "",
    version: KEELSON_VERSION,
    etcdVersion: ETCD_VERSION,
    clusterId: member.clusterId,
    marks: marksText(member.marks),
    revision: isKnown ? BigInt(member.facade.revision) : 0n,
    logSummary: isKnown ? summaryOf(member.failoverLog, isAdmin) : "",
    memberId: member.id,
    memberName: isKnown ? member.name : "",
    permitted: isKnown ? { read: access.spansOf(caller, "read"), write: access.spansOf(caller, "write") } : {},
    roles: user === "" ? [] : [...new Set(names.flatMap((name) => [...access.rolesOf(name)]))],
  };
}

/** A digest is the checksum of an entry, so only a caller that may read everything gets it. */
function summaryOf({ ranges, commit }: FailoverLog, isAdmin: boolean): string {
  const recent = recentRanges(ranges).map((range) => isAdmin ? range : { ...range, digest: range.digest && "" });
  return JSON.stringify({ ranges: recent, commit });
}
