import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { localCluster, type LocalMember } from "../local/mod.ts";
import { keelsonCommand } from "../runtime.js";
import { issueRoot, writeSecret } from "./credentials.ts";
import type { ServerOptions, TestMember, TestServer } from "./types.ts";

const MEMBERS_MAX = 9;
/**
 * How many times a start is attempted if a port is in use. Another process can take a port after it is found free and
 * before the member listens on it.
 */
const PORT_ATTEMPTS_MAX = 5;
const PORT_TAKEN = /address already in use|EADDRINUSE/i;

export async function startTestServer({ members = 1, flags = [], secret = false }: ServerOptions): Promise<TestServer> {
  if (!Number.isInteger(members) || members < 1 || members > MEMBERS_MAX) {
    throw new RangeError(`members must be an integer from 1 to ${MEMBERS_MAX}, but is ${members}`);
  }
  if (!Array.isArray(flags) || flags.some((flag) => typeof flag !== "string")) {
    throw new TypeError('flags must be an array of strings, such as ["--quota-backend-bytes", "1000000"]');
  }
  if (typeof secret !== "boolean") throw new TypeError("secret must be true or false: the members get a new one");
  for (let attempt = 1;; attempt++) {
    try {
      return await startOnFreePorts({ members, flags, secret });
    } catch (error) {
      if (attempt === PORT_ATTEMPTS_MAX || !PORT_TAKEN.test((error as Error).message)) throw error;
    }
  }
}

async function startOnFreePorts({ members: count, flags, secret }: Required<ServerOptions>): Promise<TestServer> {
  const launch = keelsonCommand();
  const free = (await freePorts(2 * count)).map((port) => `${secret ? "https" : "http"}://127.0.0.1:${port}`);
  const urls = free.slice(0, count);
  const addresses = urls.map((clientUrl, index) => ({
    name: `m${index + 1}`,
    clientUrl,
    peerUrl: free[count + index],
  }));
  const directory = mkdtempSync(join(tmpdir(), "keelson-test-"));
  const secretFile = join(directory, "secret");
  const secretFlags = secret ? ["--secret-file", secretFile] : [];
  const members = localCluster(addresses, {
    ...launch,
    directory,
    // The token keeps clusters of parallel tests apart when one reuses the ports of another.
    flags: ["--unsafe-no-fsync", "--initial-cluster-token", basename(directory), ...secretFlags, ...flags],
  });
  const stop = async () => {
    await Promise.all(members.map((member) => member.stop("SIGKILL")));
    rmSync(directory, { recursive: true, force: true });
  };
  const handles = members.map((member, index) => handleOf(member, addresses[index].name, urls[index]));
  try {
    if (secret) await writeSecret(secretFile);
    await Promise.all(handles.map((member) => member.start()));
    const credentials = secret ? { secretFile, tls: await issueRoot(secretFile, urls[0]) } : {};
    return { url: urls[0], urls, directory, members: handles, ...credentials, stop, [Symbol.asyncDispose]: stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

function handleOf(member: LocalMember, name: string, url: string): TestMember {
  let started: Promise<void> | undefined;
  return {
    name,
    url,
    kill: () => member.stop("SIGKILL"),
    start: () => member.isRunning ? started! : started = member.start().then(() => member.unref()),
  };
}

/** Finds free ports. Each stays bound until all are found, so that no port is returned twice. */
async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer());
  try {
    return await Promise.all(servers.map((server) =>
      new Promise<number>((resolve, reject) => {
        server.once("error", reject).listen(0, "127.0.0.1", () => resolve((server.address() as AddressInfo).port));
      })
    ));
  } finally {
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}
