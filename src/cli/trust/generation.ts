/** Finds the generation for a new certificate. See base/tls/revocations.ts. */

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { attempt } from "../../base/errors/attempt.ts";
import { GENERATION_MAX } from "../../base/tls/revocations.ts";
import { type Init, Inspect, KeelsonAuth, type Method } from "../../client/messages/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { type ClientSettings, type HeldSecret, openCaller, readSettings } from "../../connection/mod.ts";
import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { badArguments, failed, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";
import { readCertificate } from "../../transport/tls/mod.ts";
import { revokeCommand } from "./revoke_text.ts";
import { PEERS_MS_MAX, seenCertificates, unseenText } from "./seen_certificates.ts";

/** Returns the value of --generation, if it is given. Throws a CommandError. */
export function chosenGeneration(flags: FlagValues, lowest: number): number | undefined {
  if (!flags.isSet("generation")) return undefined;
  const generation = flags.integer("generation");
  if (generation >= lowest && generation <= GENERATION_MAX) return Number(generation);
  throw badArguments(`--generation must be between ${lowest} and ${GENERATION_MAX}`);
}

/**
 * Returns the generation for a user's certificate at `path`: that of --generation or --next-generation, or else the
 * cluster's. It is never below that of the certificate that it replaces, since the new one might then be revoked already.
 */
export async function generationFor(
  invocation: Invocation,
  user: string,
  path: string,
  held: HeldSecret,
): Promise<number> {
  const { flags, console } = invocation;
  const replaced = flags.boolean("force") ? generationIn(path, user) : 0;
  const chosen = chosenGeneration(flags, 0);
  const isNext = flags.boolean("next-generation");
  if (chosen !== undefined && isNext) throw badArguments("pass either --generation or --next-generation");
  if (chosen !== undefined && chosen < replaced) {
    throw failed(`${path} has generation ${replaced}: to write a lower one, remove that file, or pass another --out`);
  }
  // Reading the secret has already warned of ignored variables.
  const settings = await readSettings(flags, { ...console, error() {} }, { held });
  const current = await askAny(settings, KeelsonAuth.certificateGeneration, { user }, 0);
  if (chosen !== undefined) {
    if (current instanceof EtcdError || chosen >= current.generation) return chosen;
    throw failed(
      `generation ${chosen} is revoked, because the user has generation ${current.generation}\n` +
        "Omit --generation, or pass --next-generation to replace certificates that are still valid.",
    );
  }
  const origin = replaced === 0 ? "" : ", as the one that it replaces";
  if (current instanceof EtcdError) {
    if (isNext) throw clusterNeeded(settings, current);
    console.error(
      `Warning: ${unaskedText(settings, current)}, so the certificate has generation ${replaced}${origin}.\n` +
        "If the user has a higher one, it will be refused: pass --endpoints, or --generation.\n",
    );
    return replaced;
  }
  if (isNext) return await generationAbove(Math.max(current.highest_generation, replaced), user, settings, invocation);
  if (current.generation >= replaced) return current.generation;
  console.error(
    `Warning: the user has generation ${current.generation}, but the certificate gets ${replaced}${origin}.\n` +
      `The replaced one stays valid. If it has leaked, run \`${
        revokeCommand(user, replaced + 1)
      }\`, and issue again.\n`,
  );
  return replaced;
}

/**
 * Returns a generation above `known`, and above that of every certificate of the user that a member has seen. The cluster
 * records it first, so that a later revocation of all the user's certificates includes this one.
 */
async function generationAbove(
  known: number,
  user: string,
  settings: ClientSettings,
  { console }: Invocation,
): Promise<number> {
  const record = await askAny(settings, Inspect.secretUse, {}, PEERS_MS_MAX);
  if (record instanceof EtcdError) throw clusterNeeded(settings, record);
  console.error(unseenText(record));
  const highest = seenCertificates(record, user).reduce((max, { generation = 0 }) => Math.max(max, generation), known);
  if (highest >= GENERATION_MAX) throw failed(`there is no generation above ${GENERATION_MAX}: revoke by --serial`);
  const recorded = await askAny(
    settings,
    KeelsonAuth.certificateGeneration,
    { user, issued_generation: highest + 1 },
    0,
  );
  if (recorded instanceof EtcdError) throw clusterNeeded(settings, recorded);
  return highest + 1;
}

function clusterNeeded(settings: ClientSettings, error: EtcdError): Error {
  return failed(`--next-generation needs the cluster: ${unaskedText(settings, error)}`);
}

function unaskedText({ endpoints }: ClientSettings, error: EtcdError): string {
  const cause = error.status === "UNIMPLEMENTED" ? "it is etcd or an older release" : error.message.split("\n")[0];
  return `could not ask ${endpoints.join(",")} for the user's generation (${cause})`;
}

/** Returns 0 unless the file holds a certificate of this user. */
function generationIn(path: string, user: string): number {
  const certificate = attempt(() => readCertificate(new X509Certificate(readFileSync(path)).raw));
  return certificate?.commonName === user && certificate.generation <= GENERATION_MAX ? certificate.generation : 0;
}

/** Asks every endpoint once, so that a cluster that is not running causes no wait. If all fail, returns the first error. */
async function askAny<Request, Response>(
  settings: ClientSettings,
  method: Method<Request, Response>,
  request: Init<Request>,
  extraMs: number,
): Promise<Response | EtcdError> {
  const callers = settings.endpoints.map((one) => openCaller({ ...settings, endpoints: [one], dialTimeoutMs: 0 }));
  if (callers.length === 0) throw badArguments("there is no endpoint");
  const once = { ...method, isRepeatable: false };
  const signal = timeoutSignal(settings.commandTimeoutMs + extraMs);
  try {
    return await Promise.any(callers.map((caller) => caller.call(once, request, { signal })));
  } catch (error) {
    const [first] = (error as AggregateError).errors;
    if (first instanceof EtcdError) return first;
    throw first;
  } finally {
    for (const caller of callers) caller.close();
  }
}
