import { $ } from "bun";
import { readdir, utimes } from "node:fs/promises";
import { join, resolve } from "node:path";
import process from "node:process";

/**
 * Packs the folder `name` of `parent` into `archive`, and returns its path. Its bytes depend on nothing but contents,
 * modes and `date`.
 */
export async function packFolder(parent: string, name: string, archive: string, date: Date): Promise<string> {
  const owner = ["--owner=0", "--group=0", "--numeric-owner"];
  const time = `--mtime=@${date.getTime() / 1000}`;
  await $`tar --format=gnu --sort=name ${owner} ${time} -C ${parent} -cf ${archive} ${name}`;
  return archive;
}

/** Puts `FILE.gz` in the place of `file`. */
export async function compress(file: string): Promise<void> {
  await $`gzip --no-name ${file}`;
}

/** Packs the folder `name` of `parent` into the ZIP file `archive`, for Windows. */
export async function packZip(parent: string, name: string, archive: string, date: Date): Promise<void> {
  const names = (await readdir(join(parent, name))).sort().map((file) => `${name}/${file}`);
  for (const file of names) await utimes(join(parent, file), date, date);
  // ZIP files store local times, so the time zone is fixed.
  await $`zip -q -X ${resolve(archive)} ${names}`.cwd(parent).env({ ...process.env, TZ: "UTC" });
}
