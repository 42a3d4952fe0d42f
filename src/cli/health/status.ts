/** `keelson status`: the cluster on one screen, once or as it changes. */

import { pause } from "../../io/system/clock/mod.ts";
import { STATUS_INTERVAL_MS } from "../limits.ts";
import { EtcdError } from "../../client/mod.ts";
import { isFailure, summaryOf } from "../../cluster/membership/mod.ts";
import {
  CommandError,
  type Console,
  ExitCode,
  Interruption,
  type Invocation,
} from "../../terminal/command_line/mod.ts";
import { type ClientSettings, explain, openSession, type Session } from "../../connection/mod.ts";
import {
  ENTER_SCREEN,
  inPlace,
  isJson,
  LEAVE_SCREEN,
  reportJson,
  screenOf,
  styleOf,
  type Survey,
  survey,
} from "../overview/mod.ts";
import { complete } from "./overview.ts";
import { withMetrics } from "./measure.ts";

export async function showStatus(invocation: Invocation): Promise<number> {
  const { console, flags } = invocation;
  const session = await openSession(invocation, { logsIn: false, isDiagnosing: true });
  if (flags.boolean("watch")) return await watchStatus(session, console);
  const isForPrograms = isJson(session.display.format);
  const style = styleOf(console.isOutputTerminal);
  let seen: Survey;
  try {
    seen = await statusOf(session.settings);
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    const isLoginRefused = error.reason === "AUTHENTICATION_FAILED" && error.status === "INVALID_ARGUMENT";
    throw new CommandError(
      isLoginRefused ? ExitCode.BAD_CONNECTION : ExitCode.ERROR,
      await explain(error, session.settings),
    );
  }
  console.out(isForPrograms ? reportJson(seen) : screenOf(seen, style));
  return isFailure(summaryOf(seen)) ? ExitCode.ERROR : ExitCode.SUCCESS;
}

export async function statusOf(settings: ClientSettings): Promise<Survey> {
  return await complete(await withMetrics(await survey(settings), settings), settings);
}

/** Refreshes the status until Ctrl-C, even while the cluster is unreachable. */
async function watchStatus(session: Session, console: Console): Promise<number> {
  const { isOutputTerminal } = console;
  const style = styleOf(isOutputTerminal);
  const { signal, release } = new Interruption(console);
  if (isOutputTerminal) console.out(ENTER_SCREEN);
  try {
    while (!signal.aborted) {
      const text = await screenNow(session, style);
      console.out(isOutputTerminal ? inPlace(text) : `${text}\n`);
      await pause(STATUS_INTERVAL_MS, signal);
    }
    return ExitCode.SUCCESS;
  } finally {
    if (isOutputTerminal) console.out(LEAVE_SCREEN);
    release();
  }
}

async function screenNow(session: Session, style: ReturnType<typeof styleOf>): Promise<string> {
  try {
    return screenOf(await statusOf({ ...session.settings, dialTimeoutMs: 0 }), style);
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    return `${style.bad("No status")}: ${await explain(error, session.settings)}\n`;
  }
}
