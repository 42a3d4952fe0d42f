/** Implements the `lease` commands. */

import { pause } from "../../io/system/clock/mod.ts";
import { parseDuration } from "../../base/text/duration.ts";
import { renew } from "../../client/mod.ts";
import { Lease } from "../../client/messages/mod.ts";
import { badArguments, CommandError, ExitCode, type Invocation } from "../../terminal/command_line/mod.ts";
import { leaseIdText } from "../../terminal/output/mod.ts";
import { expectArguments, parseDecimal, parseLeaseId } from "./numbers.ts";
import { openSession } from "../../connection/mod.ts";

export async function grantLease(invocation: Invocation): Promise<void> {
  const [ttl] = expectArguments(invocation, 1, "lease grant command needs TTL argument");
  // Only `keelson` accepts a duration such as "5m". etcdctl takes only a number of seconds.
  const durationMs = invocation.console.program === "keelson" && /[a-z]$/.test(ttl) ? parseDuration(ttl) : undefined;
  const TTL = durationMs === undefined
    ? parseDecimal(ttl, (reason) => badArguments(`bad TTL (${reason})`))
    : BigInt(Math.ceil(durationMs / 1000));
  const session = await openSession(invocation);
  const call = session.caller.call(Lease.grant, { TTL }, session.deadline());
  session.show("grant", { response: await session.checked(call, ExitCode.ERROR, "failed to grant lease") });
}

export async function revokeLease(invocation: Invocation): Promise<void> {
  const [text] = expectArguments(invocation, 1, "lease revoke command needs 1 argument");
  const id = parseLeaseId(text);
  const session = await openSession(invocation);
  const call = session.caller.call(Lease.revoke, { ID: id }, session.deadline());
  session.show("revoke", { response: await session.checked(call, ExitCode.ERROR, "failed to revoke lease"), id });
}

export async function timeToLive(invocation: Invocation): Promise<void> {
  const [text] = expectArguments(invocation, 1, "lease timetolive command needs lease ID as argument");
  const ID = parseLeaseId(text);
  const keys = invocation.flags.boolean("keys");
  const session = await openSession(invocation);
  const response = await session.call(Lease.timeToLive, { ID, keys }, {}, ExitCode.BAD_CONNECTION);
  session.show("timeToLive", { response, hasKeys: keys });
}

export async function listLeases(invocation: Invocation): Promise<void> {
  const session = await openSession(invocation);
  session.show("leases", { response: await session.call(Lease.leases, {}, {}, ExitCode.BAD_CONNECTION) });
}

export async function keepAlive(invocation: Invocation): Promise<void> {
  const [text] = expectArguments(invocation, 1, "lease keep-alive command needs lease ID as argument");
  const id = parseLeaseId(text);
  const session = await openSession(invocation);
  const isOnce = invocation.flags.boolean("once");
  // As in etcdctl, unreachable members are tried for as long as the lease may live. Only then does --dial-timeout count.
  for (const patience = { sinceMs: performance.now() };;) {
    const response = await session.checked(renew(session.caller, id, patience), ExitCode.BAD_CONNECTION);
    if (response.TTL <= 0n && isOnce) {
      throw new CommandError(ExitCode.BAD_CONNECTION, "etcdserver: requested lease not found");
    }
    if (response.TTL <= 0n) break;
    session.show("keepAlive", { response });
    if (isOnce) return;
    patience.sinceMs = performance.now() + Number(response.TTL) * 1000;
    await pause(Number(response.TTL) * 1000 / 3);
  }
  if (session.display.format === "simple") {
    invocation.console.out(`lease ${leaseIdText(id)} expired or revoked.\n`);
  }
}
