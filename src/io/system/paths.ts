/** Path and ownership helpers for offline tools that work in directories which operators have prepared. */

import * as fs from "node:fs/promises";
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from "node:path";

/** The absolute path without symbolic links. The part of it that does not exist yet is kept as written. */
export async function canonicalPath(path: string): Promise<string> {
  const absolute = resolve(path);
  try {
    return await fs.realpath(absolute);
  } catch {
    // Bun's realpath needs /proc, so it may also fail for what exists.
    if (dirname(absolute) === absolute) return absolute;
    const parent = await canonicalPath(dirname(absolute));
    const target = await fs.stat(absolute).then(() => fs.readlink(absolute)).catch(() => undefined);
    return target === undefined ? join(parent, basename(absolute)) : await canonicalPath(resolve(parent, target));
  }
}

/** Describes the symbolic link on the way to `path` whose target is missing; undefined if there is none. */
export async function danglingLinkOn(path: string): Promise<string | undefined> {
  for (let at = resolve(path); !await fs.stat(at).then(() => true, () => false); at = dirname(at)) {
    const target = await fs.readlink(at).catch(() => undefined);
    if (target !== undefined) return `${at} is a link to ${target}, which does not exist; is its volume mounted?`;
    if (dirname(at) === at) break;
  }
  return undefined;
}

/** `path` relative to `directory`, empty if they are equal; undefined if it is outside. Both are canonical. */
export function pathWithin(directory: string, path: string): string | undefined {
  const name = relative(directory, path).replaceAll(sep, "/");
  // On Windows, `relative` returns an absolute path if the two are on different drives.
  return name === ".." || name.startsWith("../") || isAbsolute(name) ? undefined : name;
}

/** Returns a URL for a listener that nothing connects to, and that must not occupy a fixed port. */
export function privateListenUrl(directory: string): string {
  // Fall back to TCP if the path cannot be written in a list of URLs, as with a drive letter or a comma.
  return /^\/[\w./-]+$/.test(directory) ? `unix://${directory}/peer.sock` : "http://127.0.0.1:0";
}

/** Whether this user may create and rename entries of the directory. */
export async function isWritableDirectory(path: string): Promise<boolean> {
  return await fs.access(path, fs.constants.W_OK | fs.constants.X_OK).then(() => true, () => false);
}

/**
 * Gives `path`, and everything below it, the owner and group of `reference`. Tools are often run by root, while the
 * member runs as a user who could not open root's files. Does nothing if this process may not change owners.
 */
export async function copyOwner(reference: string, path: string): Promise<void> {
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = await fs.stat(reference);
  const below = (await fs.stat(path)).isDirectory() ? await fs.readdir(path, { recursive: true }) : [];
  try {
    for (const name of [...below, ""]) await fs.lchown(join(path, name), uid, gid);
  } catch (error) {
    // These errors are expected without CAP_CHOWN, for an owner outside the user namespace, and with NFS root
    // squashing.
    if (!["EPERM", "EINVAL"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}

/** Gives `path` the owner, group and mode of `reference`, which it is about to replace. */
export async function copyOwnerAndMode(reference: string, path: string): Promise<void> {
  await fs.chmod(path, (await fs.stat(reference)).mode & 0o7777);
  await copyOwner(reference, path);
}
