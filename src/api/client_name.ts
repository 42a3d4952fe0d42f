import { latin1, utf8 } from "../base/bytes.ts";
import { type Caller, clientNameOf, type Subject, SubjectKind } from "../member/mod.ts";
import { clientAddress } from "../transport/admission/mod.ts";
import type { Call } from "../transport/rpc/call/mod.ts";

/** Returns the client for which `keelson top` counts a call: its user, or else its address. */
export function clientOf({ peer }: Call, caller: Caller): Subject {
  const user = clientNameOf(caller);
  return user === "" ? `${SubjectKind.ADDRESS}${clientAddress(peer)}` : userSubject(user);
}

export function userSubject(name: string): Subject {
  return `${SubjectKind.USER}${latin1(utf8(name))}`;
}
