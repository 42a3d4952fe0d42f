/** `txn`: conditions and requests, line by line from standard input. */

import { rawBytes } from "../../base/text/raw_text.ts";
import { type Compare, type Init, KV, type RequestOp } from "../../client/messages/mod.ts";
import {
  type Command,
  CommandError,
  ExitCode,
  findCommand,
  flagsOf,
  type Invocation,
  parseFlags,
  UsageError,
} from "../../terminal/command_line/mod.ts";
import { readLines } from "./input.ts";
import { DEL_FLAGS, GET_FLAGS, PUT_FLAGS } from "./key_flags.ts";
import { deleteRequest, putRequest, rangeRequest } from "./keys.ts";
import { expectArguments, parseDecimal, parseLeaseId } from "./numbers.ts";
import { unquoted, wordsOf } from "./words.ts";
import { openSession } from "../../connection/mod.ts";

const REQUESTS: Command = {
  name: "txn",
  summary: "",
  subcommands: [
    { name: "get", summary: "", flags: GET_FLAGS },
    { name: "put", summary: "", flags: PUT_FLAGS },
    { name: "del", summary: "", flags: DEL_FLAGS },
  ],
};
/** The values of etcd's enum CompareResult. */
const RESULTS: Readonly<Record<string, number>> = { "=": 0, ">": 1, "<": 2, "!=": 3 };

export async function txn(invocation: Invocation): Promise<void> {
  const { console, flags } = invocation;
  expectArguments(invocation, 0, "txn command does not accept argument");
  const session = await openSession(invocation);
  const lines = readLines(console.input());
  const { isInputTerminal } = console;
  const read = async <Item>(title: string, parse: (line: string) => Item | Promise<Item>): Promise<Item[]> => {
    if (flags.boolean("interactive") || isInputTerminal) console.out(`${title}\n`);
    const items: Item[] = [];
    for (;;) {
      const { done, value } = await lines.next();
      if (done) throw invalidInput("EOF\nCompares, success requests and failure requests each end with an empty line.");
      const line = value.trim();
      if (line === "") return items;
      try {
        items.push(await parse(line));
      } catch (error) {
        // On a terminal, let the user retype the invalid line instead of the whole transaction.
        if (!isInputTerminal || !(error instanceof CommandError)) throw error;
        console.error(`${error.message}\nThis line does not count: type it again, or an empty one to continue.\n`);
      }
    }
  };
  const compare = await read("compares:", parseCompare);
  const success = await read("success requests (get, put, del):", (line) => parseRequest(line, invocation));
  const failure = await read("failure requests (get, put, del):", (line) => parseRequest(line, invocation));
  session.show("txn", {
    response: await session.call(KV.txn, { compare, success, failure }, { isPatient: isInputTerminal }),
  });
}

async function parseRequest(line: string, { console, flags: txnFlags }: Invocation): Promise<Init<RequestOp>> {
  const words = wordsOf(line);
  if (words.length < 2) throw invalidInput(`invalid txn compare request: ${line}`);
  const { path, args } = findCommand(REQUESTS, words);
  const flags = flagsOf(path);
  const inherited = path.at(-1)?.name === "put" && txnFlags.boolean("force") ? ["--force"] : [];
  let plain: string[];
  try {
    plain = parseFlags([...inherited, ...args], flags);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw invalidInput(`invalid txn request: ${line}`);
  }
  switch (path.at(-1)?.name) {
    case "get":
      return { request_range: rangeRequest(plain, flags) };
    case "put":
      return { request_put: await putRequest(plain, flags, console) };
    case "del":
      return { request_delete_range: await deleteRequest(plain, flags, console) };
    default:
      throw invalidInput(`invalid txn request: ${line}`);
  }
}

/** Parses a condition such as `mod("key") > "0"`. */
export function parseCompare(line: string): Init<Compare> {
  const open = line.indexOf("(");
  if (open < 0) throw invalidInput(`malformed comparison: ${line}`);
  const target = line.slice(0, open);
  const match = /^\s*("(?:[^"\\]|\\.)*"|`[^`]*`)\)\s*(\S+)\s+("(?:[^"\\]|\\.)*"|`[^`]*`)/.exec(line.slice(open + 1));
  const key = match === null ? undefined : unquoted(match[1]);
  const value = match === null ? undefined : unquoted(match[3]);
  if (match === null || key === undefined || value === undefined) {
    throw invalidInput(`malformed comparison: ${line}; expected a line like mod("key") > "0"`);
  }
  const result = RESULTS[match[2]];
  if (result === undefined) throw invalidInput(`malformed comparison: ${line} (unknown operator ${match[2]})`);
  const number = () => parseDecimal(value, () => invalidInput(`invalid txn compare request: ${line}`));
  const condition = { key: rawBytes(key), result };
  switch (target) {
    case "ver":
    case "version":
      return { ...condition, target: 0, version: number() };
    case "c":
    case "create":
      return { ...condition, target: 1, create_revision: number() };
    case "m":
    case "mod":
      return { ...condition, target: 2, mod_revision: number() };
    case "val":
    case "value":
      return { ...condition, target: 3, value: rawBytes(value) };
    case "lease":
      return { ...condition, target: 4, lease: parseLeaseId(value) };
    default:
      throw invalidInput(`malformed comparison: ${line} (unknown target ${target})`);
  }
}

function invalidInput(message: string): CommandError {
  return new CommandError(ExitCode.INVALID_INPUT, message);
}
