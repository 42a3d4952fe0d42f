/** Recognises the contents of the data directory before a member starts on it. */

import { readdir } from "node:fs/promises";
import { toNamespacedPath } from "node:path";
import type { Logger } from "../io/log.ts";
import { ConfigError } from "../config/mod.ts";
import { danglingLinkOn } from "../io/system/mod.ts";

/** The expected entries: etcd's `member` and `proxy`, the archiver's work directory, and the autopilot's files. */
const KNOWN_NAME = /^(?:member|proxy|backup|autopilot\.json(?:\.tmp)?|restoring|removed-.*)$/;

/** Returns "member" if a member has run here before. Throws a ConfigError if no member can start here. */
export async function identifyDataDirectory(
  path: string,
  log: Logger,
  walPath: string = path,
): Promise<"member" | "empty"> {
  const dangling = await danglingLinkOn(path) ?? await danglingLinkOn(walPath);
  if (dangling !== undefined) throw new ConfigError(dangling);
  let names: string[];
  try {
    names = await readdir(toNamespacedPath(path));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return "empty";
    throw new ConfigError(`failed to list data directory ${path}: ${(error as Error).message}`);
  }
  for (const name of names) {
    if (!KNOWN_NAME.test(name)) {
      log.warn("found invalid file under data directory", { filename: name, "data-dir": path });
    }
  }
  if (names.includes("proxy")) {
    throw new ConfigError(
      names.includes("member")
        ? "invalid datadir; both member and proxy directories exist"
        : `${path} belongs to a v2 http proxy, which etcd gave up in 3.6`,
    );
  }
  return names.includes("member") ? "member" : "empty";
}
