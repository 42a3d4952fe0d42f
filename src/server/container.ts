/**
 * Lets Keelson's image be used like etcd's, whose defaults differ. The image sets the two variables that are read here
 * (build/release/image.ts); elsewhere nothing changes.
 */

import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { attempt } from "../base/errors/attempt.ts";
import { type Environment, FLAGS, type Settings } from "../config/mod.ts";

/**
 * Drops the image's default arguments where variables override them. A container runtime passes these arguments, which
 * open the client port, when the user gives none. They must yield to ETCD_* variables, although a flag and its variable
 * otherwise conflict.
 */
export function withoutOverriddenDefaults(args: readonly string[], environment: Environment): string[] {
  if (args.join(" ") !== environment.KEELSON_IMAGE_ARGS) return [...args];
  // Drop both default URLs: the advertised one fits only the default listener, and `--cluster-peers` derives both.
  if (environment.ETCD_LISTEN_CLIENT_URLS || environment.KEELSON_CLUSTER_PEERS) return [];
  return args.filter((arg) => !(environment.ETCD_ADVERTISE_CLIENT_URLS && arg.startsWith("--advertise-client-urls=")))
    .map((arg) => environment.KEELSON_SECRET_FILE ? arg.replace("=http:", "=https:") : arg);
}

/** Returns the arguments that a container would start with. A command, such as `config`, replaces the default ones. */
export function orImageDefaults(args: readonly string[], environment: Environment): readonly string[] {
  return args.length > 0 ? args : environment.KEELSON_IMAGE_ARGS?.split(" ") ?? [];
}

/** Records that the image's default arguments are not the operator's choice. Call it when only the flags are read. */
export function markImageDefaults(args: readonly string[], settings: Settings, environment: Environment): void {
  if (args.join(" ") !== environment.KEELSON_IMAGE_ARGS) return;
  for (const { flag, text } of settings.all()) settings.set(flag, text, "derived");
}

/**
 * etcd's image keeps the default data directory in /var/lib/etcd. If a volume is mounted there, the data belongs on it,
 * unless the working directory already has this member's data.
 */
export function defaultToDataVolume(settings: Settings, environment: Environment): void {
  const volume = environment.KEELSON_IMAGE_VOLUME;
  const name = `${settings.string("name")}.etcd`;
  if (!volume || settings.string("data-dir") !== "" || existsSync(name)) return;
  if (!attempt(() => isMountPoint(volume)) && !existsSync(`${volume}/${name}`)) return;
  settings.set(FLAGS.find((flag) => flag.name === "data-dir")!, `${volume}/${name}`, "derived");
}

/**
 * A mount point usually has another device than its parent. A volume on the container's own file system does not, and
 * shows only in the mount table.
 */
function isMountPoint(path: string): boolean {
  return statSync(path).dev !== statSync(dirname(path)).dev ||
    readFileSync("/proc/self/mountinfo", "utf8").split("\n").some((line) => line.split(" ")[4] === path);
}
