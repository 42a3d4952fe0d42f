/** The stages of a secret file, and what prevents a step of `keelson secret rotate`. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8 } from "../../src/base/bytes.ts";
import { obstaclesOf, type Plan } from "../../src/cli/trust/obstacles.ts";
import { issuingSecret, readRotation, rewrite, rotationText } from "../../src/cli/trust/rotation_file.ts";
import { obstaclesText } from "../../src/cli/trust/rotation_text.ts";
import type { MemberSecretUse } from "../../src/client/messages/mod.ts";
import { newSecret, readSecrets, secretText } from "../../src/transport/tls/mod.ts";
import { runTool } from "./tool.ts";

const directory = mkdtempSync(join(tmpdir(), "keelson-rotation-"));
afterAll(() => rmSync(directory, { recursive: true }));
const [A, B] = [newSecret(), newSecret()];

test.each([
  ["none", `${A}\n`, A],
  ["added", `${A}\n${B} # rotation: new\n`, B],
  ["switched", `${B} # rotation: new\n${A}\n`, B],
  ["abandoned", `${A}\n${B} # rotation: abandoned\n`, A],
  ["added", `# production\n${A} # 2026\n${B} # 2027 # rotation: new\n`, B],
])("a file at the stage %s is written as it was read, and names the issuing secret", (stage, text, issuing) => {
  const rotation = readRotation(utf8(text.replaceAll("\n", "\r\n")));
  expect([rotation.stage, rotationText(rotation, utf8(text))]).toEqual([stage, text]);
  expect(secretText(issuingSecret(utf8(text)))).toBe(issuing);
});

test("without a mark, the first secret issues", () => {
  expect(secretText(issuingSecret(utf8(`${A}\n${B}\n`)))).toBe(A);
});

test.each([
  [[], `${A}\n${B}\n`, "does not say which is newer"],
  [[], `${A}\n${B} # rotation: ne`, "does not say which is newer"],
  [[], `${A} # rotation: new\n${B} # rotation: new\n`, "does not say which is newer"],
  [[], `${A}\n${B.slice(0, 40)}`, "incomplete or mistyped"],
  [["--start"], `${B} # rotation: new\n`, "but not the old one"],
  [["--start"], "", "holds no secret"],
  [[], `${A}\n${B}\n${newSecret()}\n`, "holds 3 secrets"],
  [[], A, "begin one with --start"],
  [["--back"], A, "no rotation is in progress"],
  [["--start"], `${A}\n${B} # rotation: new\n`, "--start was given before"],
  [["--back"], `${A}\n${B} # rotation: abandoned\n`, "--back was given before"],
  [["--start", "--back"], A, "cannot be used together"],
  [["--start", "--recent=-1h"], A, "--recent"],
  [["--start", "-w", "table"], A, "not supported"],
])("rotate %j refuses bad input, and changes nothing (%#)", async (args, text, message) => {
  const path = join(directory, "bad");
  writeFileSync(path, text, { mode: 0o600 });
  const { code, error } = await runTool(["secret", "rotate", "--secret-file", path, ...args], { program: "keelson" });
  expect([code !== 0, error, readFileSync(path, "utf8")]).toEqual([true, expect.stringContaining(message), text]);
  expect(error).not.toContain("keelson1-");
});

test("the file is rewritten in place, unless it has changed since it was read", () => {
  const [path, earlier] = [join(directory, "secret"), utf8(`${B}\n${A}\n`)];
  writeFileSync(path, earlier, { mode: 0o640 });
  const { ino, mode } = statSync(path);
  rewrite(path, earlier, `${B}\n`);
  expect(statSync(path)).toMatchObject({ ino, mode, size: B.length + 1 });
  expect(() => rewrite(path, earlier, `${A}\n`)).toThrow("has just changed");
  expect(readSecrets(readFileSync(path)).map(secretText)).toEqual([B]);
});

const SWITCH: Plan = { step: "switch", cas: ["a", "b"], signingCa: "b", isAbandoned: false, recentMs: 100 };
const REMOVE: Plan = { ...SWITCH, step: "remove", cas: ["b", "a"] };
const DROP: Plan = { ...SWITCH, step: "remove", signingCa: "a", isAbandoned: true };
const ABANDON: Plan = { ...REMOVE, step: "abandon", signingCa: "a" };

type Client = MemberSecretUse["clients"][number];

function open(ca: string, more: Partial<Client> = {}): Client {
  return {
    name: "app",
    address: "10.0.0.1",
    ca,
    held_cas: [],
    open_count: 1,
    opened_age_ms: 50n,
    idle_ms: 0n,
    ...more,
  };
}

function closed(ca: string, ageMs: bigint, more: Partial<Client> = {}): Client {
  return open(ca, { open_count: 0, opened_age_ms: ageMs, idle_ms: ageMs, ...more });
}

function find(plan: Plan, reports: Partial<MemberSecretUse>[], unheard_members: string[] = []) {
  const ready = { cas: [...plan.cas], is_file_ignored: false, clients: [], recorded_ms: 100n, is_partial: false };
  const members = reports.map((report, index) => ({ member: `m${index}`, ...ready, ...report }));
  return obstaclesOf(plan, { members, unheard_members });
}

test.each<[string, Plan, Partial<MemberSecretUse>, string[]]>([
  ["has the file", SWITCH, {}, []],
  ["lacks the new secret", SWITCH, { cas: ["a"] }, ["FILE_DIFFERS"]],
  ["has not switched", REMOVE, { cas: ["a", "b"] }, ["FILE_DIFFERS"]],
  ["is ahead of this copy", { ...SWITCH, step: "add", cas: ["a"] }, { cas: ["a", "c"] }, ["FILE_DIFFERS"]],
  ["ignores its file", SWITCH, { is_file_ignored: true }, ["FILE_IGNORED"]],
  ["is of another cluster", SWITCH, { cas: ["c"], clients: [open("c")] }, ["OTHER_SECRET"]],
  ["has no secret", SWITCH, { cas: [] }, ["OTHER_SECRET"]],
  ["has restarted", REMOVE, { recorded_ms: 99n }, ["RECORD_SHORT"]],
  ["has a silent thread", REMOVE, { is_partial: true }, ["CLIENTS_MISSING"]],
  ["never got the abandoned secret", DROP, { cas: ["a"] }, []],
  ["still signs with the abandoned secret", DROP, { cas: ["b", "a"] }, ["FILE_DIFFERS"]],
  ["has removed the secret to go back to", ABANDON, { cas: ["b"] }, ["FILE_DIFFERS"]],
  ["has any client, when going back", ABANDON, { clients: [open("b")], recorded_ms: 0n }, []],
])("a member that %s", (_, plan, report, kinds) => {
  expect<string[]>(find(plan, [report]).map(({ kind }) => kind)).toEqual(kinds);
});

test("a member that does not report prevents every step but going back", () => {
  expect([SWITCH, REMOVE, ABANDON].map((plan) => find(plan, [{}], ["m1"]).length)).toEqual([1, 1, 0]);
});

const OUTDATED = ["CLIENT_OUTDATED"];

test.each<[string, Plan, Client[], string[]]>([
  ["has a new certificate", SWITCH, [open("b")], []],
  ["has an old certificate", SWITCH, [open("a")], OUTDATED],
  ["left recently", REMOVE, [closed("a", 99n)], OUTDATED],
  ["left long ago", REMOVE, [closed("a", 100n)], []],
  ["came back renewed", REMOVE, [closed("a", 60n), closed("b", 10n)], []],
  ["came back with the old certificate", REMOVE, [open("b"), closed("a", 10n)], OUTDATED],
  ["keeps an old connection beside a new one", REMOVE, [open("a"), closed("b", 10n)], OUTDATED],
  ["is renewed only at another address", REMOVE, [closed("a", 60n), open("b", { address: "10.0.0.2" })], OUTDATED],
  ["holds both secrets", SWITCH, [open("a", { held_cas: ["a", "b"] })], []],
  ["holds only the old secret", SWITCH, [open("a", { held_cas: ["a"] })], OUTDATED],
  ["holds both, but signs with the old", REMOVE, [open("a", { held_cas: ["a", "b"] })], OUTDATED],
  ["runs beside a holder", REMOVE, [closed("a", 60n), open("b", { held_cas: ["b", "a"] })], OUTDATED],
  ["has no certificate, before the switch", SWITCH, [open("")], ["CLIENT_UNVERIFIED"]],
  ["has no certificate, after it", REMOVE, [open("")], []],
  ["has a certificate of the abandoned secret", DROP, [open("b")], OUTDATED],
])("a client that %s", (_, plan, clients, kinds) => {
  const reports = clients.map((client) => ({ clients: [client] }));
  expect<string[]>(find(plan, reports).map(({ kind }) => kind)).toEqual(kinds);
});

test("a client of several members is named once, and cannot control the terminal", () => {
  const clients = [open("a", { name: "evil\x1b" })];
  expect(obstaclesText(find(REMOVE, [{ clients }, { clients }]), REMOVE.cas, false)).toBe(
    "- client evil\\x1b at 10.0.0.1 (connected to m0, m1) has an outdated certificate\n",
  );
});
