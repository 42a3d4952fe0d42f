/** The secret of a test cluster, and root's certificate. The commands make them, so that any runtime can ask. */

import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { keelsonCommand } from "../runtime.js";
import type { TestServer } from "./types.ts";

export async function writeSecret(path: string): Promise<void> {
  writeFileSync(path, await keelson(["secret", "new"]), { mode: 0o600 });
}

/** Writes the certificate's files beside the secret, and returns their contents. */
export async function issueRoot(secretFile: string, url: string): Promise<TestServer["tls"]> {
  const directory = join(dirname(secretFile), "certs");
  await keelson(["cert", "issue", "root", "--secret-file", secretFile, "--endpoints", url, "--out", directory]);
  const [ca, cert, key] = ["ca.crt", "root.crt", "root.key"].map((name) => readFileSync(join(directory, name), "utf8"));
  return { ca, cert, key };
}

/** Returns the command's output. The caller's variables are meant for other clusters, so they are not passed on. */
async function keelson(args: readonly string[]): Promise<string> {
  const { command: [program, ...leading], environment } = keelsonCommand();
  const env = Object.fromEntries(Object.entries(environment).filter(([name]) => !/^(?:ETCDCTL|KEELSON)_/.test(name)));
  return (await promisify(execFile)(program, [...leading, ...args], { env, windowsHide: true })).stdout;
}
