/**
 * Data written by the executables of earlier commits, which every later version must open. The `record_*.ts` scripts
 * write them; they are never recorded again. Each is one file in `fixtures`:
 *
 *   data-COMMIT.tar.gz      killed/  stopped/     data directories after SIGKILL and after SIGTERM
 *                           snapshot.db           saved from the member before it was stopped
 *                           killed.txt  stopped.txt   their state; the snapshot's is stopped.txt
 *   archive-COMMIT.tar.gz   plain/  encrypted/    backup archives of one member; `key` opens the second
 *                           earlier.txt  latest.txt   the state at a revision in the middle, and at the end
 *                           plain/timelines/      from 0.7.0 on, both archives have pointers
 *                           plain/…/verified/     from 0.10.0 on, both record that `backup verify` has read their base
 *                           work/retention        from 0.8.0 on: an archiver has run for `RETENTION_RAN_MS` or longer
 *                                                 with the second of `RETENTIONS`, after the first
 *   logins-COMMIT.tar.gz    data/                 from 0.6.0 on: a killed member, with member/tokens
 *                           tokens.json           the simple tokens of its `Logins`
 *                           outdated.tokens       from 0.7.0 on: member/tokens before the logout that the database has
 *   jwt-COMMIT.tar.gz       data/                 from 0.7.0 on: a stopped member that signs JWTs with `key`
 *                           tokens.json           its `Jwts`
 *   managed-COMMIT.tar.gz   data/                 a stopped self-managing member, with autopilot.json, an index file and
 *                                                 the namespace "acme"; `secret` is its --secret-file
 *                           certs/                the CA, and a certificate issued to root
 *                           acme.export           an export of /acme/
 *                           cluster.txt           from 0.8.0 on: the cluster ID, which acme.export then has too
 *                           acme.json  acme.yaml  from 0.3.0 on: the same as text; data/ then has member/failover
 *                           rollback.plan         from 0.2.0 on: the plan of a finished rollback of /plan/
 *                           hash.txt              the KV hash
 *                           idle.txt              from 0.10.0 on: the last revision. Its note in member/times was at
 *                                                 least `IDLE_MS` old at the stop
 *                           held/                 from 0.4.0 on: the data of another member, with a hold in member/history
 *                           hold.json             the code and facts that this member reported
 *                           succeeded/            from 0.11.0 on: its backup, which a restored cluster has continued
 *   provisioned-COMMIT.tar.gz  data/              from 0.11.0 on: a stopped member with member/users-applied, which has
 *                                                 applied `users.yaml`. Its role "app" also got "manual/" by hand
 *                           store/                its backup, in which "key" is "latest"
 *                           survivor/             a copy of data/ in which it is "earlier", with backup/location.json
 *                           restored.db           from `backup restore --output`; it records its ancestors
 *
 * A state is the output of test/interop/state: keys, events, the KV hash, leases, members, users and roles. Where
 * authentication is enabled, the user is root:root.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Hold } from "../../src/cluster/membership/standing.ts";
import { until } from "../harness/until.ts";
import { executeOrThrow } from "../processes/execute.ts";

const FIXTURE_DIRECTORY: string = join(import.meta.dirname, "fixtures");
/** The members advertised this client port and the next as peer port; their ids are hashes of that URL. */
export const FIXTURE_ADVERTISED_PORT = 21390;
/** The peer address of the self-managing member; its client port is one less. */
export const MANAGED_ADDRESS = "127.0.0.1:21393";
export const MANAGED_ENDPOINT = "https://127.0.0.1:21392";
/** The held member has the same address, and no TLS. */
export const HELD_ENDPOINT = "http://127.0.0.1:21392";
const SINGLE_MEMBER = ["--cluster-peers", MANAGED_ADDRESS, "--cluster-size", "1", "--cluster-address", MANAGED_ADDRESS];
/** A data directory records the absolute paths of its users file and its backup. This one is valid wherever it is unpacked. */
const WORKING_DIRECTORY = "/proc/self/cwd";
export const PROVISIONED_STORE = `file://${WORKING_DIRECTORY}/store`;
/** The member runs in the fixture's folder. */
export const PROVISIONED_FLAGS: readonly string[] = [
  ...SINGLE_MEMBER,
  ...["--name", "provisioned", "--bcrypt-cost", "4", "--auth-users-file", `${WORKING_DIRECTORY}/users.yaml`],
];
export const PROVISIONED_CLIENT: readonly string[] = ["--endpoints", HELD_ENDPOINT, "--user", "root:root"];
export const EXPORT_NAMES = ["acme.export", "acme.json", "acme.yaml"];
/** Enough values of 1 MiB for an index file. */
export const MANAGED_LARGE_COUNT = 80;
export const IDLE_MS = 5000;

/** The second looks like the first with a wrong unit, so the archiver waits before it applies it. */
export const RETENTIONS = ["2160h", "90h"] as const;
export const RETENTION_RAN_MS = 20_000;

/** A century, so that the recorded tokens never expire. */
export const LOGINS_FLAGS = ["--auth-token-ttl", String(100 * 365 * 86_400)];

export interface Logins {
  /** Its login precedes the checkpoint, so only member/tokens has it. */
  readonly saved: string;
  /** Only the WAL has it. */
  readonly logged: string;
  /** It is in member/tokens, but the WAL has a later change of its user's password. */
  readonly revoked: string;
  /** From 0.7.0 on: its logout precedes the checkpoint, so only `outdated.tokens` has it. */
  readonly savedLogout?: string;
  /** From 0.7.0 on: it is in member/tokens, but the WAL has its logout. */
  readonly loggedLogout?: string;
}

export interface Jwts {
  readonly own: string;
  /** It has the same key, user and auth revision, but its claim `keelson` is from before the member lost its data. */
  readonly foreign: string;
}

export function jwtFlags(folder: string): string[] {
  return ["--auth-token", `jwt,sign-method=HS256,priv-key=${join(folder, "key")},ttl=${100 * 365 * 24}h`];
}

export function managedLargeValue(number: number): string {
  return `${number} `.padEnd(1 << 20, "x");
}

/** The command of the self-managing member in `folder`. */
export function managedFlags(folder: string): string[] {
  return [...SINGLE_MEMBER, "--data-dir", join(folder, "data"), "--secret-file", join(folder, "secret")];
}

/** A users file whose role "app" may read these prefixes. */
export function usersFileOf(prefixes: readonly string[]): string {
  return JSON.stringify({
    roles: [{ name: "app", permissions: prefixes.map((prefix) => ({ access: "read", prefix })) }],
    users: [{ name: "root", "password-file": "root-password", roles: ["root"] }, { name: "ann", roles: ["app"] }],
  });
}

export function heldFlags(dataDirectory: string): string[] {
  return [...SINGLE_MEMBER, "--name", "held", "--data-dir", dataDirectory];
}

/** Waits until the member reports a hold. Leaves out the commands, which name the directory and are not read from it. */
export async function waitForHold(): Promise<Hold> {
  const { code, facts } = await until(async () => {
    const response = await fetch(`${HELD_ENDPOINT}/readyz?format=json`, { signal: AbortSignal.timeout(2000) }).catch(
      () => undefined,
    );
    const report = await response?.json() as { conditions: Hold[] } | undefined;
    return report?.conditions.find(({ code }) => code.startsWith("HELD_"));
  }, "the member reports a hold");
  return { code, facts: Object.fromEntries(Object.entries(facts).filter(([name]) => !name.endsWith("Command"))) };
}

/** Such as "data-552e87d". */
export function fixtureNames(kind: "data" | "archive" | "logins" | "jwt" | "managed" | "provisioned"): string[] {
  return readdirSync(FIXTURE_DIRECTORY).filter((file) => file.startsWith(`${kind}-`)).sort()
    .map((file) => file.replace(".tar.gz", ""));
}

export async function packFixture(name: string, folder: string): Promise<void> {
  const options = ["--sparse", "--sort=name", "--numeric-owner", "-I", "gzip -9"];
  await executeOrThrow("tar", [...options, "-cf", join(FIXTURE_DIRECTORY, `${name}.tar.gz`), "-C", folder, "."]);
}

/** Unpacks a fixture into a new folder below `directory`, and returns that folder. */
export function unpackFixture(name: string, directory: string): string {
  const folder = join(directory, name);
  mkdirSync(folder, { recursive: true });
  execFileSync("tar", ["--no-same-owner", "-xzf", join(FIXTURE_DIRECTORY, `${name}.tar.gz`), "-C", folder]);
  return folder;
}

export function revisionOf(state: string): number {
  return Number(/^cluster \w+ revision (\d+)/.exec(state)![1]);
}
