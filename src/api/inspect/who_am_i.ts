import { create, toBinary } from "@bufbuild/protobuf";
import { ETCD_VERSION, KEELSON_VERSION } from "../../base/version.ts";
import { ConsoleMode, WhoAmIRequestSchema, WhoAmIResponseSchema } from "../../gen/keelson/v1/inspect_pb.ts";
import type { UnaryCall } from "../../transport/rpc/call/mod.ts";
import { type Caller, type Member, usersOf } from "../../member/mod.ts";
import { decodeMessage } from "../request.ts";

/** What is served at /console/, and what its pages may do. */
export type ConsoleSetting = "on" | "read-only" | "off";

const MODES = { on: ConsoleMode.ON, "read-only": ConsoleMode.READ_ONLY, off: ConsoleMode.OFF };

/** Responds to every caller: a login that has ended is none, and no error. */
export function whoAmI(
  member: Member,
  served: { readonly console: ConsoleSetting; readonly hasHttpKeys: boolean },
  call: UnaryCall,
  bytes: Uint8Array,
  caller: Caller,
): void {
  decodeMessage(WhoAmIRequestSchema, bytes);
  const { access } = member.facade;
  const users = access.checkUser(caller) === undefined ? usersOf(caller) : [];
  const names = typeof users === "string" ? [] : users.map(({ username }) => username), [user = ""] = names;
  const isKnown = !access.isEnabled || user !== "";
  const response = create(WhoAmIResponseSchema, {
    user,
    isAccessControlEnabled: access.isEnabled,
    isAdmin: access.checkAdmin(caller) === undefined,
    consoleMode: MODES[served.console],
    hasHttpKeys: served.hasHttpKeys,
    version: KEELSON_VERSION,
    etcdVersion: ETCD_VERSION,
    clusterId: member.clusterId,
    memberId: member.id,
    memberName: isKnown ? member.name : "",
    roles: user === "" ? [] : [...new Set(names.flatMap((name) => [...access.rolesOf(name)]))],
  });
  call.reply(toBinary(WhoAmIResponseSchema, response));
}
