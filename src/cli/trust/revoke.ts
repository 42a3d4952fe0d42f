/** Implements `cert revoke`. Who has connected decides what it reports, but never what it revokes. */

import { X509Certificate } from "node:crypto";
import { attempt } from "../../base/errors/attempt.ts";
import { SECRET_GENERATION } from "../../base/tls/revocations.ts";
import { type ClientListing, clientListing } from "../../client/inspect/mod.ts";
import {
  type CertificateGenerationResponse,
  Inspect,
  KeelsonAuth,
  type MemberClients,
  type RevokeCertificatesResponse,
} from "../../client/messages/mod.ts";
import type { CallOptions } from "../../client/mod.ts";
import { clusterName, KeelsonEndpoints, openSession, type Session } from "../../connection/mod.ts";
import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { ExitCode, failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../terminal/output/mod.ts";
import { type Certificate, readCertificate } from "../../transport/tls/mod.ts";
import { isJson } from "../overview/mod.ts";
import { type OpenPeerPorts, openPeerPorts } from "./revoke_peers.ts";
import { readTarget, type SerialTarget, type UserTarget } from "./revoke_target.ts";
import { PEERS_MS_MAX, seenCertificates, unseenText } from "./seen_certificates.ts";
import {
  type Described,
  membersText,
  nameText,
  serialText,
  survivorsText,
  unchangedSerialText,
  userText,
} from "./revoke_text.ts";

interface Outcome {
  readonly response: RevokeCertificatesResponse;
  readonly json: object;
  readonly text: string;
  readonly peerPorts: OpenPeerPorts;
  /** Says which certificates are still valid, although the command was meant to end them. */
  readonly failure?: string | undefined;
  /** Whole lines for standard error. */
  readonly warnings?: string;
}

export async function revokeCertificate(invocation: Invocation): Promise<void> {
  const { flags, console } = invocation;
  const target = readTarget(invocation);
  const all = await openSession(invocation);
  const asJson = isJson(all.display.format);
  const keelson = new KeelsonEndpoints(all, "list the certificate in --client-crl-file");
  const user = "user" in target ? target.user : "";
  // This read also finds a member that has the method.
  const generations = await keelson.session.checked(
    keelson.call((one) => one.caller.call(KeelsonAuth.certificateGeneration, { user }, one.deadline())),
    ExitCode.ERROR,
    undefined,
    "admin",
  );
  const options = { session: keelson.session, isForced: flags.boolean("force") };
  const { response, json, text, peerPorts, failure, warnings = "" } =
    await ("user" in target ? revokeUser(target, generations, options) : revokeSerial(target, options));
  const members = { unconfirmedMembers: response.unconfirmed_members, unknownMembers: response.unknown_members };
  console.out(asJson ? `${harmlessJson({ ...json, ...members, openPeerPorts: peerPorts.names })}\n` : text);
  console.error(membersText(response) + warnings);
  const failures = [failure, peerPorts.failure].filter((one) => one !== undefined);
  if (failures.length > 0) throw failed(failures.join("\nAlso, "));
}

interface Options {
  readonly session: Session;
  readonly isForced: boolean;
}

async function revokeUser(
  target: UserTarget,
  { generation: current, highest_generation: highest }: CertificateGenerationResponse,
  { session, isForced }: Options,
): Promise<Outcome> {
  const { user, generation: requested = highest + 1 } = target;
  if (!isForced) {
    refuseOwnCertificate(
      session,
      (own) => own.generation < requested && [own.commonName, ...own.uris, ...own.dnsNames].includes(user),
    );
    if (current === 0) await requireUser(session, user);
  }
  // The list is read first, because afterwards a client could connect with a certificate that was issued just then.
  const [record, { reports }] = await Promise.all([
    session.call(Inspect.secretUse, {}, waitingForPeers(session)),
    clientsOf(session, user),
  ]);
  const request = { user, generation: requested };
  const response = await session.call(KeelsonAuth.revokeCertificates, request, waitingForPeers(session));
  const { generation } = response.revocation!;
  const survivors = distinct(seenCertificates(record, user)).filter(({ generation: own = 0 }) => own >= generation);
  const note = survivors.length === 0 ? undefined : survivorsText(user, survivors);
  // With --generation, the operator has chosen to keep the newer certificates.
  const [failure, warning] = target.generation === undefined ? [note, undefined] : [undefined, note];
  const isChanged = requested > current;
  return {
    response,
    peerPorts: openPeerPorts(reports, { user }),
    json: { user, generation, isChanged, stillValid: survivors },
    text: userText({ user, requested, generation, isChanged, isForced }, clusterName(session.settings)),
    failure,
    warnings: unseenText(record) + (warning === undefined ? "" : `Warning: ${warning}\n`),
  };
}

async function revokeSerial(target: SerialTarget, { session, isForced }: Options): Promise<Outcome> {
  const { serial } = target;
  if (!isForced) refuseOwnCertificate(session, (own) => own.serialNumber === serial);
  const { connections, refusals, revocations, reports } = await clientsOf(session, serial);
  const seen = [...connections, ...refusals].find(({ certificate }) => certificate?.serial === serial)?.certificate;
  const known = target.certificate ?? seen ?? undefined;
  const isChanged = !revocations.some((one) => one.serial === serial);
  if (known === undefined && !isForced && isChanged) {
    throw failed(
      `nothing was revoked, because no connected or recently refused client has the serial ${serial}\n` +
        "It must be whole, hexadecimal, and a client's, not a CA's. If the client is not connected, use --file, " +
        "or pass --force.",
    );
  }
  const response = await session.call(KeelsonAuth.revokeCertificates, { serial }, waitingForPeers(session));
  const cluster = clusterName(session.settings);
  return {
    response,
    peerPorts: openPeerPorts(reports, { certificate: known, parsed: target.certificate?.parsed }),
    json: { serial, isChanged, certificate: known === undefined ? null : distinct([known])[0] },
    text: isChanged ? serialText(serial, known, cluster) : unchangedSerialText(serial, cluster),
  };
}

/** With a CA of the operator's own, this certificate may be the only credential that can repair a mistake. */
function refuseOwnCertificate({ settings: { tls } }: Session, isRevoked: (own: Certificate) => boolean): void {
  const own = attempt(() => readCertificate(new X509Certificate(tls?.cert ?? "").raw));
  if (own === undefined || own.generation === SECRET_GENERATION || !isRevoked(own)) return;
  throw failed("this would revoke the certificate that the command uses\nUse another credential, or pass --force.");
}

/** A misspelled name would revoke nothing, and yet succeed. */
async function requireUser(session: Session, name: string): Promise<void> {
  if ((await session.call(Inspect.listUsers, { name })).users.length > 0) return;
  throw failed(
    `there is no user ${nameText(name)}\n` +
      "To revoke the certificates of that name anyway, pass --force. For a certificate's file, use --file.",
  );
}

async function clientsOf(
  session: Session,
  filter: string,
): Promise<ClientListing & { readonly reports: readonly MemberClients[] }> {
  const response = await session.call(Inspect.clients, { filter }, waitingForPeers(session));
  return { ...clientListing(response), reports: response.members };
}

function waitingForPeers({ settings }: Session): CallOptions {
  return { signal: timeoutSignal(PEERS_MS_MAX + settings.commandTimeoutMs) };
}

/** Returns each certificate once, with only the fields that the output has. */
function distinct(certificates: readonly Described[]): Described[] {
  const described = certificates.map(({ name, serial, generation, ca }) => ({ name, serial, generation, ca }));
  return [...new Map(described.map((one) => [one.serial, one])).values()];
}
