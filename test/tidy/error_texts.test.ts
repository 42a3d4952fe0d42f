import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { readSource } from "./source_text.ts";

/** These files parse the errors that arrive only as text. */
const ADAPTERS = ["base/errors/texts.ts", "base/conditions/older_texts.ts"];

/** How errors begin, and the words of health and of the autopilot. */
const WORDS =
  "(?:etcdserver: |keelson: |Healthy|Degraded|conflict: |is held|is a spare|waiting for a|in quarantine|refuses conn)";
const MATCHES = [
  `(?:[!=]== |case )["\`]${WORDS}`,
  `\\.(?:startsWith|endsWith|includes|split)\\(["\`][^"\`\\n]*${WORDS}`,
  `/[^/\\n]*${WORDS}[^/\\n]*/\\w*\\.(?:test|exec)\\(`,
  "\\b(?:reason|refusal|summary|supersededBy)[!?]?\\.(?:startsWith|endsWith|includes)\\([A-Z]",
];
const OFFENCES: Readonly<Record<string, RegExp>> = {
  "decide by a reason or a condition, not by a text": new RegExp(MATCHES.join("|")),
  "add a row to base/errors/reasons.ts": /new (?:Rpc|Connect|Etcd)Error\([^)]*["`']keelson: /,
};

function offencesIn(source: string): string[] {
  // Removing the comments of every file would take seconds.
  if (!Object.values(OFFENCES).some((pattern) => pattern.test(source))) return [];
  const { withoutComments } = readSource(source);
  return Object.keys(OFFENCES).filter((advice) => OFFENCES[advice].test(withoutComments));
}

test("only the adapters match the texts of errors and conditions, and each of Keelson's errors has a reason", () => {
  const paths = readdirSync("src", { recursive: true, encoding: "utf8" }).filter((path) => /\.tsx?$/.test(path));
  const offences = paths.filter((path) => !ADAPTERS.includes(path)).flatMap((path) =>
    offencesIn(readFileSync(`src/${path}`, "utf8")).map((advice) => `${path}: ${advice}`)
  );
  expect(offences).toEqual([]);
});

test.each([
  'error.code === "etcdserver: no leader"',
  'message.startsWith("keelson: rate limit")',
  'summary.text.startsWith("Healthy")',
  "reason.includes(CONFLICT_PREFIX)",
  "/^keelson: namespace/.test(message)",
  'new RpcError(\n  Code.UNAVAILABLE,\n  "keelson: busy",\n)',
])("the rule finds %j", (source) => expect(offencesIn(source)).toHaveLength(1));
