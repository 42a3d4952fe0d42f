import { remoteHost } from "../base/addresses.ts";
import { latin1, utf8 } from "../base/bytes.ts";
import { type Caller, clientNameOf, instanceSubject, type Subject } from "../member/mod.ts";
import type { Call } from "../transport/rpc/call/mod.ts";

/** Returns the client for which `keelson top` counts a call: its user, if it has one, at its address. */
export function clientOf(call: Call, caller: Caller): Subject {
  return userAt(call, clientNameOf(caller));
}

export function userAt({ peer }: Call, name: string): Subject {
  return instanceSubject(latin1(utf8(name)), remoteHost(peer));
}
