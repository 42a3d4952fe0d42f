/** The texts of `keelson secret rotate`. */

import { utf8 } from "../../base/bytes.ts";
import { formatDuration } from "../../base/text/duration.ts";
import { keyText } from "../../base/text/key_text.ts";
import { caFingerprintOf } from "../../transport/tls/mod.ts";
import type { Client, Obstacle, Step } from "./obstacles.ts";
import type { Stage } from "./rotation_file.ts";

/** How many obstacles of one kind are named. The JSON output has all. */
const SHOWN_MAX = 20;
const COPY = "Copy the file to every member, and to every client that has a copy of it.";
const AGAIN = "Run `keelson secret rotate` again.";

export const STAGE_TEXTS: Readonly<Record<Stage, string>> = {
  none: "No rotation is in progress.",
  added: "Step 1 of 3 is done: the file has a new secret, and the old one still signs.",
  switched: "Step 2 of 3 is done: the new secret signs, and the old one is still trusted.",
  abandoned: "The rotation is abandoned: the old secret signs, and the new one is still trusted.",
};

export function stepText(step: Step, from: Stage): string {
  return {
    add: "step 1 (add a new secret)",
    switch: "step 2 (sign with the new secret)",
    remove: from === "abandoned" ? "the last step (remove the abandoned secret)" : "step 3 (remove the old secret)",
    abandon: "going back to the old secret",
  }[step];
}

/** Says what has changed, and what the operator does next. */
export function doneText(from: Stage, to: Stage): string {
  const removed = from === "abandoned"
    ? "The abandoned secret is removed."
    : "Step 3 of 3 is done: the old secret is removed.";
  const actions = {
    added: [
      `${COPY} --dry-run names the members that lack it.`,
      "Then give each client a new certificate and ca.crt (`keelson cert issue USER --force`), and restart it.\n" +
      "     A client with a password or token needs only ca.crt (`keelson cert ca`).",
      AGAIN,
    ],
    switched: [
      COPY,
      "Restart or reconnect each client, one instance at a time, so that it shows that it trusts the new CA.\n" +
      "     --dry-run names those that have not. If one fails, --back undoes this step.",
      AGAIN,
    ],
    abandoned: [COPY, "Issue another certificate to each client that got one during the rotation.", AGAIN],
    none: [
      `${COPY} A member accepts the removed secret until then.`,
      "Check that all members have it: `keelson secret rotate --dry-run`.",
      "Replace the copy that you keep for emergencies.",
      "Give each client the new ca.crt (`keelson cert ca > ca.crt`), and restart it. After a leak this is required:\n" +
      "     until then, a holder of the removed secret can pose as the cluster to that client.",
    ],
  }[to];
  const next = actions.map((action, index) => `  ${index + 1}. ${action}\n`).join("");
  return `${to === "none" ? removed : STAGE_TEXTS[to]}\nNext:\n${next}`;
}

const REMEDIES: Readonly<Record<Obstacle["kind"], string>> = {
  OTHER_SECRET: "Check that the endpoints and the file belong to the same cluster.",
  FILE_DIFFERS: "Copy this file to those members. If another copy was rotated since, use that one instead.",
  FILE_IGNORED: "Copy the whole file to those members again; their logs name the fault.",
  MEMBER_UNHEARD: "Start or upgrade those members. Or check their files and clients yourself, and pass --force.",
  CLIENTS_MISSING: "Try again. Or check the clients yourself, and pass --force.",
  RECORD_SHORT: "A client that connects less often may be missing. Wait, or pass a shorter --recent if you have none.",
  CLIENT_OUTDATED:
    "Give each a new certificate and ca.crt, or this file if it has a copy, and let it connect again.\n" +
    "  If one is gone for good, pass a --recent that excludes it. To lock them out, pass --force.",
  CLIENT_UNVERIFIED: "Members cannot see which CAs these trust. Restart each with the ca.crt of `keelson cert ca`, " +
    "and pass --clients-have-ca.",
  CLIENT_TRUST_UNSEEN: "Restart or reconnect each, one instance at a time. If it then fails, it lacks the ca.crt of " +
    "`keelson cert ca`.\n  If one is gone for good, pass a --recent that excludes it. To proceed anyway, pass --force.",
  CLIENT_DISTRUSTS:
    "Restart each with the ca.crt of `keelson cert ca`, and wait until its last refusal is 10 minutes " +
    "old.\n  If it is no client of yours, pass --force.",
};

/** Lists obstacles by kind. `cas` are those of the file. */
export function obstaclesText(obstacles: readonly Obstacle[], cas: readonly string[], hasRemedies: boolean): string {
  return [...Map.groupBy(obstacles, ({ kind }) => kind)].flatMap(([kind, all]) => [
    ...all.slice(0, SHOWN_MAX).map((one) => `- ${obstacleText(one, cas)}\n`),
    ...all.length > SHOWN_MAX ? [`- and ${all.length - SHOWN_MAX} more, which -w json lists\n`] : [],
    ...hasRemedies ? [`  ${REMEDIES[kind]}\n`] : [],
  ]).join("");
}

function obstacleText(one: Obstacle, cas: readonly string[]): string {
  switch (one.kind) {
    case "OTHER_SECRET":
      return `member ${harmless(one.member)} has ${one.cas.length === 0 ? "no secret" : "none of this file's secrets"}`;
    case "FILE_DIFFERS":
      return `member ${harmless(one.member)} lacks this file: its CAs are ${casText(one.cas)}, not ${casText(cas)}`;
    case "FILE_IGNORED":
      return `member ${harmless(one.member)} ignores its secret file, which is invalid or has none of its secrets`;
    case "MEMBER_UNHEARD":
      return `member ${harmless(one.member)} did not report its secrets and clients (down, etcd, or an older Keelson)`;
    case "CLIENTS_MISSING":
      return `member ${harmless(one.member)} could not list all its clients`;
    case "RECORD_SHORT":
      return `member ${harmless(one.member)} knows only the clients of the last ${ageText(one.recordedMs)}, ` +
        "since it has restarted or has had too many";
    case "CLIENT_OUTDATED":
      return `${clientText(one)} has an outdated ${one.hasSecretFile ? "copy of the secret file" : "certificate"}`;
    case "CLIENT_UNVERIFIED":
      return `${clientText(one)} has no certificate from the secret`;
    case "CLIENT_TRUST_UNSEEN":
      return `${clientText(one)} has not connected since the new secret signs, so it may not trust the new CA`;
    case "CLIENT_DISTRUSTS":
      return `a client at ${harmless(one.address)}${namesText(one.names)} has refused the certificate of ` +
        `${one.members.map(harmless).join(", ")} in the last 10 minutes`;
  }
}

function clientText({ name, address, isConnected, idleMs, members }: Client): string {
  const where = members.map(harmless).join(", ");
  const when = isConnected ? `connected to ${where}` : `left ${where} ${ageText(idleMs)} ago`;
  return `${name === "" ? "a client" : `client ${harmless(name)}`} at ${harmless(address)} (${when})`;
}

function namesText(names: readonly string[]): string {
  return names.length === 0 ? "" : ` (known there: ${names.slice(0, SHOWN_MAX).map(harmless).join(", ")})`;
}

function casText(cas: readonly string[]): string {
  return `[${cas.map((ca) => harmless(caFingerprintOf(ca))).join(", ")}]`;
}

function ageText(ms: number): string {
  return formatDuration(Math.floor(ms / 1000) * 1000);
}

function harmless(text: string): string {
  return keyText(utf8(text));
}
