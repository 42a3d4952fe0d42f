/** Finds the generation for a new certificate. See base/tls/revocations.ts. */

import { CHOSEN_GENERATION_MAX } from "../../base/tls/revocations.ts";
import { KeelsonAuth } from "../../client/messages/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { type ClientSettings, type HeldSecret, openCaller, readSettings } from "../../connection/mod.ts";
import { timeoutSignal } from "../../io/system/clock/mod.ts";
import { badArguments, CommandError, type FlagValues, type Invocation } from "../../terminal/command_line/mod.ts";

/** Returns the value of --generation, if it is given. Throws a CommandError. */
export function chosenGeneration(flags: FlagValues): number | undefined {
  if (!flags.isSet("generation")) return undefined;
  const generation = flags.integer("generation");
  if (generation >= 0 && generation <= CHOSEN_GENERATION_MAX) return Number(generation);
  throw badArguments(`--generation must be between 0 and ${CHOSEN_GENERATION_MAX}`);
}

/** Asks the cluster for a user's generation, as root by the secret. If that fails, it warns and returns 0. */
export async function askGeneration({ flags, console }: Invocation, user: string, held: HeldSecret): Promise<number> {
  let cluster = "the cluster";
  try {
    // Reading the secret has already warned of ignored variables.
    const settings = await readSettings(flags, { ...console, error() {} }, { held });
    cluster = settings.endpoints.join(",");
    return await generationAtAny(settings, user);
  } catch (error) {
    if (!(error instanceof EtcdError || error instanceof CommandError)) throw error;
    const isOlder = error instanceof EtcdError && error.status === "UNIMPLEMENTED";
    const cause = isOlder ? "it is etcd or an older release" : error.message.split("\n")[0];
    console.error(
      `Warning: could not ask ${cluster} for the user's generation (${cause}), so the certificate has generation 0.\n` +
        "If the user's certificates were ever revoked, it will be refused: pass --endpoints, or --generation.\n",
    );
    return 0;
  }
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
