/**
 * A timer of the runtime fires at once if its delay exceeds 24 days. So its delay must be a constant, or pass through
 * `timerDelay`. Any other wait uses a `Clock`, `pause` or `timeoutSignal`.
 */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { lineNumber, readSource } from "./source_text.ts";

/** In these files, every delay is computed from constants and sizes, and is at most some minutes. */
const BOUNDED = [
  "build/jsdom_globals.ts",
  "client/watchers/watch_stream.ts",
  "console/deadline.ts",
  "console/parts/follow.ts",
  "console/parts/notice.tsx",
  "console/parts/use_loaded.ts",
  "io/outbound/client.ts",
];
const SAFE_DELAY = /^(?:timerDelay\(.*\)|[A-Z\d_\s*/+]*)$/s;

/** Returns the arguments of the call whose opening parenthesis is just before `start`. */
function argumentsAt(code: string, start: number): string[] {
  const found = [""];
  for (let at = start, depth = 0; depth > 0 || code[at] !== ")"; at++) {
    depth += "([{".includes(code[at]) ? 1 : ")]}".includes(code[at]) ? -1 : 0;
    if (depth === 0 && code[at] === ",") found.push("");
    else found[found.length - 1] += code[at];
  }
  return found.map((text) => text.trim());
}

/** Returns the lines that give a timer of the runtime an unchecked delay. */
function offencesIn(source: string): number[] {
  if (!/setTimeout|setInterval|AbortSignal\.timeout/.test(source)) return [];
  const promised = /\{[^}]*\bsetTimeout\b(?: as (\w+))?[^}]*\} from "node:timers\/promises"/.exec(source);
  const delayFirst = ["AbortSignal.timeout", ...promised ? [promised[1] ?? "setTimeout"] : []];
  const { codeOnly } = readSource(source);
  const calls = new RegExp(`(?<![\\w.#])(${[...delayFirst, "setTimeout", "setInterval"].join("|")})\\(`, "g");
  return [...codeOnly.matchAll(calls)].filter(({ 0: call, 1: name, index }) => {
    return !SAFE_DELAY.test(argumentsAt(codeOnly, index + call.length)[delayFirst.includes(name) ? 0 : 1] ?? "");
  }).map(({ index }) => lineNumber(codeOnly, index));
}

test("no timer of the runtime gets a delay that depends on input", () => {
  const paths = readdirSync("src", { recursive: true, encoding: "utf8" }).filter((path) => /\.tsx?$/.test(path));
  const offences = paths.map((path) => ({ path, lines: offencesIn(readFileSync(`src/${path}`, "utf8")) }))
    .filter(({ lines }) => lines.length > 0);
  expect(offences.filter(({ path }) => !BOUNDED.includes(path))).toEqual([]);
  expect(offences.map(({ path }) => path).sort()).toEqual(BOUNDED);
});

test.each([
  ['import { setTimeout as sleep } from "node:timers/promises";\nawait sleep(ttl * 1000 / 3);', [2]],
  ["setTimeout(() => {\n  end(a, b);\n}, leftMs);", [1]],
  ["setInterval(tick, Math.min(a, B_MS));", [1]],
  ["AbortSignal.timeout(settings.commandTimeoutMs)", [1]],
  ["setTimeout(end, timerDelay(leftMs)); setTimeout(end, 2 * POLL_MS); setTimeout(end); sleep(clock, ms)", []],
])("the rule judges %j", (source, lines) => expect(offencesIn(source)).toEqual(lines));
