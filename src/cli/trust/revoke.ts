/** Implements `cert revoke`. */

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { utf8 } from "../../base/bytes.ts";
import { attempt } from "../../base/errors/attempt.ts";
import { keyText, shellWord } from "../../base/text/key_text.ts";
import { parseSerial, SECRET_GENERATION } from "../../base/tls/revocations.ts";
import { Inspect, KeelsonAuth, type RevokeCertificatesResponse } from "../../client/messages/mod.ts";
import { clusterName, KeelsonEndpoints, openSession, type Session } from "../../connection/mod.ts";
import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { badArguments, ExitCode, failed, type Invocation, readInput } from "../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../terminal/output/mod.ts";
import { readCertificate } from "../../transport/tls/mod.ts";
import { isJson } from "../overview/mod.ts";
import { chosenGeneration } from "./generation.ts";

/** A member may wait this long for peers that do not respond, before and after it records a revocation. */
const PEERS_MS_MAX = 8000;

/** Either `serial` or `user` is empty. */
interface Target {
  readonly serial: string;
  readonly user: string;
  readonly generation: number;
}

export async function revokeCertificate(invocation: Invocation): Promise<void> {
  const { flags, console } = invocation;
  const target = readTarget(invocation);
  const all = await openSession(invocation);
  const asJson = isJson(all.display.format);
  const keelson = new KeelsonEndpoints(all, "list the certificate in --client-crl-file");
  // This read also finds a member that has the method, so that the change is sent only once.
  const { generation } = await keelson.session.checked(
    keelson.call((one) => one.caller.call(KeelsonAuth.certificateGeneration, { user: target.user }, one.deadline())),
    ExitCode.ERROR,
    undefined,
    "admin",
  );
  const { session } = keelson;
  if (!flags.boolean("force")) {
    refuseOwnCertificate(session, target);
    if (target.user !== "" && generation === 0) await requireUser(session, target.user);
  }
  const signal = timeoutSignal(PEERS_MS_MAX + session.settings.commandTimeoutMs);
  const response = await session.call(KeelsonAuth.revokeCertificates, target, { signal });
  console.out(asJson ? jsonOf(response) : textOf(response, session));
  if (response.unconfirmed_members.length === 0) return;
  console.error(
    `Warning: not confirmed by ${response.unconfirmed_members.map(nameText).join(", ")}. A member that is down ` +
      "enforces it before it serves again, and one that is cut off once it has caught up.\n",
  );
}

function readTarget({ flags, arguments: users }: Invocation): Target {
  if (users.length + Number(flags.isSet("serial")) + Number(flags.isSet("file")) !== 1) {
    throw badArguments("cert revoke takes exactly one of a user, --serial and --file");
  }
  const generation = chosenGeneration(flags);
  if (users[0] === "") throw badArguments("the user is empty");
  if (users.length > 0) return { serial: "", user: users[0], generation: generation ?? 0 };
  if (generation !== undefined) throw badArguments("--generation needs a user");
  const serial = parseSerial(flags.isSet("file") ? serialIn(flags.string("file")) : flags.string("serial"));
  if (serial === undefined) throw badArguments("a serial number is hexadecimal, as `keelson clients` shows it");
  return { serial, user: "", generation: 0 };
}

function serialIn(path: string): string {
  const bytes = readInput(() => readFileSync(path), ExitCode.BAD_ARGUMENTS);
  const certificate = attempt(() => new X509Certificate(bytes));
  if (certificate === undefined) throw badArguments(`--file ${path} holds no certificate`);
  if (certificate.ca) {
    throw badArguments(
      `--file ${path} is a CA's certificate: to end a CA, rotate the secret or remove it from the bundle`,
    );
  }
  return readCertificate(certificate.raw).serialNumber;
}

/** With a CA of the operator's own, this certificate may be the only credential that can undo a mistake. */
function refuseOwnCertificate({ settings: { tls } }: Session, { serial, user }: Target): void {
  const own = attempt(() => readCertificate(new X509Certificate(tls?.cert ?? "").raw));
  if (own === undefined || own.generation === SECRET_GENERATION) return;
  if (own.serialNumber === serial || (user !== "" && [own.commonName, ...own.uris, ...own.dnsNames].includes(user))) {
    throw failed("this would revoke the certificate that the command uses\nUse another credential, or pass --force.");
  }
}

/** A misspelled name would revoke nothing, and yet succeed. */
async function requireUser(session: Session, name: string): Promise<void> {
  if ((await session.call(Inspect.listUsers, { name })).users.length > 0) return;
  throw failed(
    `there is no user ${nameText(name)}\n` +
      "To revoke the certificates of that name anyway, pass --force. For a certificate's file, use --file.",
  );
}

function jsonOf({ revocation, unconfirmed_members: unconfirmedMembers }: RevokeCertificatesResponse): string {
  const { serial, user, generation } = revocation!;
  return `${harmlessJson({ ...user === "" ? { serial } : { user, generation }, unconfirmedMembers })}\n`;
}

function textOf({ revocation }: RevokeCertificatesResponse, { settings }: Session): string {
  const { serial, user, generation } = revocation!;
  const cluster = clusterName(settings);
  if (user === "") return `Revoked the certificate with serial ${serial} in ${cluster}\n`;
  return `Revoked all certificates of user ${nameText(user)} in ${cluster}\n` +
    `New ones need generation ${generation}, which \`keelson cert issue ${shellWord(user)}\` gets from the cluster.\n`;
}

function nameText(name: string): string {
  return keyText(utf8(name));
}
