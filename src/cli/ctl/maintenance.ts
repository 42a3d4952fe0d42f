/** Implements the `alarm` and `downgrade` commands. */

import { Maintenance } from "../../client/messages/mod.ts";
import { badArguments, type Invocation } from "../../terminal/command_line/mod.ts";
import { expectArguments } from "./numbers.ts";
import { openSession } from "../../connection/mod.ts";

/** The values of etcd's enums AlarmAction and DowngradeAction. */
const GET = 0;
const DEACTIVATE = 2;
const ACTIONS = ["validate", "enable", "cancel"] as const;

export async function listAlarms(invocation: Invocation): Promise<void> {
  expectArguments(invocation, 0, "alarm list command accepts no arguments");
  const session = await openSession(invocation);
  session.show("alarm", { response: await session.call(Maintenance.alarm, { action: GET }) });
}

/** Disarms all active alarms, and prints them. */
export async function disarmAlarms(invocation: Invocation): Promise<void> {
  expectArguments(invocation, 0, "alarm disarm command accepts no arguments");
  const session = await openSession(invocation);
  const { alarms } = await session.call(Maintenance.alarm, { action: GET });
  const disarmed = [];
  for (const { memberID, alarm } of alarms) {
    disarmed.push(...(await session.call(Maintenance.alarm, { action: DEACTIVATE, memberID, alarm })).alarms);
  }
  session.show("alarm", { response: { header: undefined, alarms: disarmed } });
}

export async function downgrade(invocation: Invocation, action: typeof ACTIONS[number]): Promise<void> {
  const { arguments: args } = invocation;
  if (action !== "cancel") {
    if (args.length < 1) throw badArguments("TARGET_VERSION not provided");
    if (args.length > 1) throw badArguments("too many arguments");
    if (args[0] === "") throw badArguments("target version not provided");
  }
  const session = await openSession(invocation);
  const version = action === "cancel" ? "" : args[0];
  const response = await session.call(Maintenance.downgrade, { action: ACTIONS.indexOf(action), version });
  session.show("downgrade", { response, action });
}
