/** The stages of a secret file, and what prevents a step of `keelson secret rotate`. */

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8 } from "../../src/base/bytes.ts";
import { condition } from "../../src/base/conditions/condition.ts";
import { obstaclesOf, type Plan } from "../../src/cli/trust/obstacles.ts";
import { issuingSecret, readRotation, rewrite, rotationText } from "../../src/cli/trust/rotation_file.ts";
import { doneText, obstaclesText } from "../../src/cli/trust/rotation_text.ts";
import type { MemberSecretUse } from "../../src/client/messages/mod.ts";
import { findingsOf } from "../../src/cluster/membership/mod.ts";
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
    user: "",
    certificate: undefined,
    held_cas: [],
    member_ca: "b",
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
  const members = reports.map((one, index) => ({ member: `m${index}`, distrusting_addresses: [], ...ready, ...one }));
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
  ["was refused by a client", REMOVE, { distrusting_addresses: ["10.0.0.1"] }, ["CLIENT_DISTRUSTS"]],
  ["was refused, before the switch", SWITCH, { distrusting_addresses: ["10.0.0.1"] }, []],
  ["was refused, in an abandoned rotation", DROP, { distrusting_addresses: ["10.0.0.1"] }, []],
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
const UNSEEN = ["CLIENT_TRUST_UNSEEN"];
const EARLY = { member_ca: "a" };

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
  ["has only a connection from before the switch", REMOVE, [open("b", EARLY)], UNSEEN],
  ["has a password, and only such a connection", REMOVE, [open("", EARLY)], UNSEEN],
  ["last came before the switch", REMOVE, [closed("b", 99n, EARLY)], UNSEEN],
  ["last came long before the switch", REMOVE, [closed("b", 100n, EARLY)], []],
  ["has also connected since the switch", REMOVE, [open("b", EARLY), closed("b", 10n)], []],
  ["has done so only at another address", REMOVE, [open("b", EARLY), open("b", { address: "10.0.0.2" })], UNSEEN],
  ["holds the new secret since before the switch", REMOVE, [open("b", { ...EARLY, held_cas: ["b", "a"] })], []],
  ["gets the public certificate", REMOVE, [open("", { member_ca: "" })], []],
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

test("a refusal counts although another client at its address connects, and whatever --recent is", () => {
  const report = { clients: [open("b")], distrusting_addresses: ["10.0.0.1"] };
  expect(obstaclesText(find({ ...REMOVE, recentMs: 0 }, [report, report]), REMOVE.cas, false)).toBe(
    "- a client at 10.0.0.1 (known there: app) has refused the certificate of m0, m1 in the last 10 minutes\n",
  );
});

test("the last step says to replace ca.crt, and so does cert issue", async () => {
  expect(doneText("switched", "none")).toContain("Give each client the new ca.crt");
  const [path, out] = [join(directory, "issuing"), join(directory, "certs")];
  const issue = (text: string, ...args: string[]) => {
    writeFileSync(path, text, { mode: 0o600 });
    const flags = ["--secret-file", path, "--out", out, "--generation=0"];
    return runTool(["cert", "issue", ...args, ...flags], { program: "keelson" });
  };
  await issue(`${A}\n${B} # rotation: new\n`, "ann");
  expect((await issue(B, "bob")).error).toContain("If the secret was rotated, pass --force to update it");
  await issue(B, "bob", "--force");
  expect(readFileSync(join(out, "ca.crt"), "utf8").match(/BEGIN/g)).toHaveLength(1);
});

test.each<[string, string[], string | undefined]>([
  ["agree", ["new b a", "new b a"], undefined],
  ["differ in the signing secret", ["new b a", "new a b"], "b and a (m0), a and b (m1)"],
  ["have not all removed a secret", ["new", "new", "new b a"], "one secret (m0, m1), b and a (m2)"],
  ["include an older release", ["old", "new b a"], undefined],
])("status compares the CAs of members that %s", (_, lines, groups) => {
  const members = lines.map((line, index) => {
    const [keelsonVersion, ...cas] = line.split(" ");
    const numbers = { leader: 1n, commitIndex: 1, appliedIndex: 1, dataSize: 0, quotaSize: 0, tookMs: 0 };
    const conditions = cas.length === 0 ? [] : [condition("SECRET_ROTATING", { cas })];
    const response = { ...numbers, version: "3.7.0", keelsonVersion };
    return { id: BigInt(index + 1), name: `m${index}`, isLearner: false, problem: "", response, conditions };
  });
  expect(findingsOf({ members }).find(({ code }) => code === "SECRETS_DIFFER")?.text).toBe(
    groups && `the members differ in their secrets: ${groups}`,
  );
});
