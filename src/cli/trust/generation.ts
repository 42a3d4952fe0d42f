/** Finds the generation for a new certificate. See base/tls/revocations.ts. */

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { attempt } from "../../base/errors/attempt.ts";
import { GENERATION_MAX } from "../../base/tls/revocations.ts";
import { KeelsonAuth } from "../../client/messages/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { type ClientSettings, type HeldSecret, openCaller, readSettings } from "../../connection/mod.ts";
import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { badArguments, failed, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";
import { readCertificate } from "../../transport/tls/mod.ts";

/** Returns the value of --generation, if it is given. Throws a CommandError. */
export function chosenGeneration(flags: FlagValues, lowest: number): number | undefined {
  if (!flags.isSet("generation")) return undefined;
  const generation = flags.integer("generation");
  if (generation >= lowest && generation <= GENERATION_MAX) return Number(generation);
  throw badArguments(`--generation must be between ${lowest} and ${GENERATION_MAX}`);
}

/**
 * Returns the generation for a user's certificate at `path`: that of --generation, or else the cluster's. It is never
 * below that of the certificate that it replaces, since the new one might then be revoked already.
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
  if (chosen !== undefined) {
    if (chosen >= replaced) return chosen;
    throw failed(`${path} has generation ${replaced}: to write a lower one, remove that file, or pass another --out`);
  }
  // Reading the secret has already warned of ignored variables.
  const settings = await readSettings(flags, { ...console, error() {} }, { held });
  const origin = replaced === 0 ? "" : ", as the one that it replaces";
  try {
    const current = await generationAtAny(settings, user);
    if (current >= replaced) return current;
    console.error(`Warning: the user has generation ${current}, but the certificate gets ${replaced}${origin}.\n`);
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    const cause = error.status === "UNIMPLEMENTED" ? "it is etcd or an older release" : error.message.split("\n")[0];
    console.error(
      `Warning: could not ask ${settings.endpoints.join(",")} for the user's generation (${cause}), ` +
        `so the certificate has generation ${replaced}${origin}.\n` +
        "If the user has a higher one, it will be refused: pass --endpoints, or --generation.\n",
    );
  }
  return replaced;
}

/** Returns 0 unless the file holds a certificate of this user. */
function generationIn(path: string, user: string): number {
  const certificate = attempt(() => readCertificate(new X509Certificate(readFileSync(path)).raw));
  return certificate?.commonName === user && certificate.generation <= GENERATION_MAX ? certificate.generation : 0;
}

/** Asks every endpoint once, so that a cluster that is not running causes no wait. Rejects with the first one's error. */
async function generationAtAny(settings: ClientSettings, user: string): Promise<number> {
  const callers = settings.endpoints.map((one) => openCaller({ ...settings, endpoints: [one], dialTimeoutMs: 0 }));
  if (callers.length === 0) throw badArguments("there is no endpoint");
  const method = { ...KeelsonAuth.certificateGeneration, isRepeatable: false };
  const signal = timeoutSignal(settings.commandTimeoutMs);
  try {
    return (await Promise.any(callers.map((caller) => caller.call(method, { user }, { signal })))).generation;
  } catch (error) {
    throw (error as AggregateError).errors[0];
  } finally {
    for (const caller of callers) caller.close();
  }
}
