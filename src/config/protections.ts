/** Keeps a slip, or an address that the operator has not chosen, from leaving a member open. */

import { isLoopbackHost } from "../base/addresses.ts";
import { LOSABLE_FLAGS, PROTECTION_FLAGS, type Settings } from "./flags/mod.ts";
import { urlsOf } from "./secret_settings.ts";

/** Returns the error text if a protection was named, but is empty, overridden, misspelled, misplaced or ineffective. */
export function protectionProblem(settings: Settings): string | undefined {
  const dropped = neededOf(PROTECTION_FLAGS, settings).map((name) => settings.verdicts.dropped(name));
  const lost = neededOf(LOSABLE_FLAGS, settings).map((name) => settings.verdicts.lost(name));
  return [...dropped, ...lost].find(Boolean);
}

/** A template may leave the key empty together with the backup's URL. */
function neededOf(flagNames: readonly string[], settings: Settings): string[] {
  return flagNames.filter((name) => name !== "backup-key-file" || settings.string("backup-to") !== "");
}

/** Returns the client URL on a network address, if Keelson or the image's default arguments have chosen one. */
export function chosenNetworkUrl(settings: Settings): string | undefined {
  const isChosen = settings.all().some(({ flag, source }) =>
    flag.name === "listen-client-urls" && source === "derived"
  );
  return isChosen ? urlsOf(settings, "listen-client-urls").find(({ host }) => !isLoopbackHost(host))?.text : undefined;
}
