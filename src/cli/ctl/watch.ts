/** `watch`, with commands to run for each event, and several watches from one terminal. */

import { goQuoted } from "../../base/text/go_syntax.ts";
import { rawBytes } from "../../base/text/raw_text.ts";
import { prefixRange, watchResponses } from "../../client/mod.ts";
import type { Init, WatchCreateRequest, WatchResponse } from "../../client/messages/mod.ts";
import {
  badArguments,
  CommandError,
  type Console,
  ExitCode,
  failed,
  FlagValues,
  type Invocation,
  parseFlags,
  UsageError,
} from "../../terminal/command_line/mod.ts";
import { readLines } from "./input.ts";
import { WATCH_FLAGS } from "./key_flags.ts";
import { runCommand } from "./child/mod.ts";
import { wordsOf } from "./words.ts";
import { openSession, type Session } from "../../connection/mod.ts";

interface Wanted {
  readonly create: Init<WatchCreateRequest>;
  /** The command to run for each event, or empty for none. */
  readonly command: readonly string[];
}

export async function watch(invocation: Invocation): Promise<number> {
  const { flags, console } = invocation;
  const { ETCDCTL_WATCH_KEY: key = "", ETCDCTL_WATCH_RANGE_END: end = "" } = console.environment;
  if (key === "" && end !== "") {
    throw badArguments(`ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${JSON.stringify(end)}`);
  }
  if (flags.boolean("interactive")) return await watchInteractively(invocation);
  const wanted = wantedBy(invocation.arguments, flags, console);
  const session = await openSession(invocation);
  await session.checked(follow(session, wanted, console), ExitCode.INTERRUPTED);
  throw new CommandError(ExitCode.INTERRUPTED, "watch is canceled by the server");
}

/** Reads what to watch from the arguments, flags and environment. Throws a CommandError if they are invalid. */
function wantedBy(args: readonly string[], flags: FlagValues, console: Console): Wanted {
  const { ETCDCTL_WATCH_KEY: named = "", ETCDCTL_WATCH_RANGE_END: namedEnd = "" } = console.environment;
  const before = args.slice(0, flags.countBeforeDash);
  const command = args.slice(before.length);
  if (flags.countBeforeDash !== undefined && command.length === 0) {
    throw badArguments("bad number of arguments (found separator --, but no commands)");
  }
  if (named !== "" && before.length > 0) {
    throw badArguments("bad number of arguments (found conflicting environment key)");
  }
  const keys = named === "" ? before : namedEnd === "" ? [named] : [named, namedEnd];
  if (keys.length < 1 || keys.length > 2) throw badArguments("bad number of arguments");
  const isPrefix = flags.boolean("prefix");
  if (keys.length === 2 && isPrefix) throw badArguments("`range_end` and `--prefix` are mutually exclusive");
  const key = rawBytes(keys[0]);
  const range = isPrefix ? prefixRange(key) : { key, ...keys.length === 2 ? { range_end: rawBytes(keys[1]) } : {} };
  const create = {
    ...range,
    start_revision: flags.integer("rev"),
    prev_kv: flags.boolean("prev-kv"),
    progress_notify: flags.boolean("progress-notify"),
  };
  return { create, command };
}

/** Runs one watch until the server ends it. Prints each response, and runs the user's command, if any, per event. */
async function follow(
  session: Session,
  { create, command }: Wanted,
  console: Console,
): Promise<void> {
  for await (const response of watchResponses(session.caller, create, { requiresLeader: true })) {
    const { canceled, events, header } = response;
    if (canceled) console.error(`watch was canceled (${reasonOf(response)})\n`);
    else if (events.length === 0) console.out(`progress notify: ${header?.revision ?? 0n}\n`);
    session.show("watch", { response });
    if (command.length === 0) continue;
    for (const { type, kv } of events) {
      await runForEvent(command, console, {
        ETCD_WATCH_REVISION: String(header?.revision ?? 0n),
        ETCD_WATCH_EVENT_TYPE: type === 1 ? '"DELETE"' : '"PUT"',
        ETCD_WATCH_KEY: goQuoted(kv!.key),
        ETCD_WATCH_VALUE: goQuoted(kv!.value),
      });
    }
  }
}

function reasonOf({ compact_revision, cancel_reason }: WatchResponse): string {
  if (compact_revision > 0n) return "etcdserver: mvcc: required revision has been compacted";
  return cancel_reason === "" ? "etcdserver: mvcc: required revision is a future revision" : cancel_reason;
}

async function runForEvent(command: readonly string[], console: Console, variables: Record<string, string>) {
  const problem = await runCommand(command, { ...console.environment, ...variables });
  if (problem === undefined) return;
  throw failed(`command ${JSON.stringify(command)} error (${problem.message})`);
}

/** Reads commands from standard input. Each line starts a watch or requests a progress notification. */
async function watchInteractively(invocation: Invocation): Promise<number> {
  const { console } = invocation;
  const session = await openSession(invocation);
  for await (const line of readLines(console.input())) {
    const [verb, ...words] = wordsOf(line);
    if (verb === undefined) {
      console.error(`Invalid command: ${line} (watch and progress supported)\n`);
    } else if (verb === "progress") {
      session.caller.watches.requestProgress();
    } else if (verb !== "watch") {
      console.error(`Invalid command ${line} (only support watch)\n`);
    } else {
      const wanted = wantedByLine(words, console);
      // A watch that fails prints its error, and the other watches continue.
      void session.checked(follow(session, wanted, console)).catch((error: Error) =>
        console.error(`Error: ${error.message}\n`)
      );
    }
  }
  throw new CommandError(ExitCode.INVALID_INPUT, "error reading watch request line: EOF");
}

function wantedByLine(words: readonly string[], console: Console): Wanted {
  const flags = new FlagValues(WATCH_FLAGS);
  try {
    return wantedBy(parseFlags(words, flags), flags, console);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw badArguments(error.message);
  }
}
