/**
 * A short-lived certificate and the CAs to trust, made in memory from a secret file and kept current.
 *
 * Each step of a rotation keeps a secret of the step before. A file that shares none with those in use was more likely
 * overwritten by mistake, and following it would lock out every client and peer. So it takes effect only at a restart.
 */

import { statSync } from "node:fs";
import { isIP } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { domainToASCII } from "node:url";
import { attempt } from "../../base/errors/attempt.ts";
import { isWildcardHost } from "../../base/addresses.ts";
import { equalBytes } from "../../base/bytes.ts";
import { type Condition, conditionOf } from "../../base/conditions/condition.ts";
import { SECRET_GENERATION } from "../../base/tls/revocations.ts";
import type { Logger } from "../../io/log.ts";
import { normalAddress, readCertificate } from "./certificate.ts";
import { CLOCK_SKEW_MS_MAX, derivedBundle, DerivedCa, type Realm } from "./derived_ca.ts";
import { heldCaHost } from "./held_cas.ts";
import { certificatesIn, commonNamesIn, type KeyPair } from "./pem_files.ts";
import { type Secrets, watchSecrets } from "./secret.ts";

const LIFETIME_MS = 24 * 3_600_000;
const RENEWAL_AGE_MS = LIFETIME_MS / 3;

/** How often the secret file and the certificate's age are checked, to decide whether to renew the certificate. */
const CHECK_INTERVAL_MS = 500;

/** The subject of the certificate. It must be plain data, because it is sent to the front threads. */
export interface SecretIdentity {
  readonly file: string;
  readonly commonName: string;
  /** Names and addresses of a server. A wildcard address stands for this machine's name and all its addresses. */
  readonly hosts: readonly string[];
  /** The secrets with which a front thread begins, since the file may have others that the member ignores. */
  readonly inUse?: Secrets;
}

/**
 * The secrets that each identity has last used. A member that is removed or held opens its ports again in the same
 * process, which must not count as a restart.
 */
const lastUsed = new WeakMap<SecretIdentity, Secrets>();

/** The port that a member serves, or "caller" for a client of the client port. */
export type SecretRole = Realm | "caller";

/**
 * The extended key usages by role. Only a peer's certificate is valid as both server and client, so a user cannot pose
 * as a server, nor a server as a user.
 */
const USAGES = { peer: ["server", "client"], client: ["server"], caller: ["client"] } as const;

export interface Credentials {
  readonly secrets: Secrets;
  readonly issuedMs: number;
  readonly pair: KeyPair;
  /** The CAs of all secrets, in PEM. */
  readonly bundle: string;
  /** The names of those CAs. The first has signed `pair`. */
  readonly caNames: readonly string[];
}

type Log = Pick<Logger, "info" | "warn">;

export class SecretCredentials {
  readonly #identity: SecretIdentity;
  readonly #role: SecretRole;
  readonly #log: Log;
  readonly #secrets: { readonly current: Secrets; readonly isBroken: boolean };
  #issued!: Credentials;
  /** The file's secrets, while they are ignored because none of them is in use. */
  #unrelated: Secrets | undefined;
  #renewal: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;

  private constructor(identity: SecretIdentity, role: SecretRole, log: Log, inUse: Secrets | undefined) {
    this.#identity = identity;
    this.#role = role;
    this.#log = log;
    // A pipe, as in `--secret-file <(command)`, can be read only once.
    if (role !== "caller" && inUse === undefined && attempt(() => statSync(identity.file).isFile()) === false) {
      throw new Error(`--secret-file ${identity.file}: must be a regular file, because a member reads it again`);
    }
    this.#secrets = watchSecrets(identity.file, ([path], error) => {
      log.warn("cannot load the changed secret file; its previous secrets stay in use", { path, error });
    }, inUse);
  }

  /**
   * Issues a certificate from the secret file and starts the renewal timer, which does not keep the process alive.
   * Rejects with an Error that names the file if it cannot be used.
   */
  static async open(identity: SecretIdentity, role: SecretRole, log: Log): Promise<SecretCredentials> {
    const inUse = lastUsed.get(identity) ?? identity.inUse;
    const credentials = new SecretCredentials(identity, role, log, inUse);
    await credentials.#issue(inUse ?? credentials.#secrets.current, Date.now());
    credentials.#timer = setInterval(() => void credentials.refresh(Date.now()), CHECK_INTERVAL_MS);
    credentials.#timer.unref();
    return credentials;
  }

  /** Returns the same object until the credentials are renewed. */
  get current(): Credentials {
    return this.#issued;
  }

  /** The reason why the file's contents are not in use, or undefined if they are. */
  get condition(): Condition | undefined {
    if (this.#secrets.isBroken) return conditionOf("SECRET_FILE_FAILING");
    return this.#unrelated && conditionOf("SECRET_FILE_UNRELATED");
  }

  /**
   * Switches to the file's ignored secrets unless `verify`, which checks a server against their CAs, throws. A
   * long-running client thus follows members that were restarted with the new file. Does not reject.
   */
  async followServer(verify: (bundle: string) => unknown): Promise<void> {
    const secrets = this.#unrelated;
    if (secrets === undefined) return;
    try {
      verify(await derivedBundle(secrets, "client"));
      await this.#issue(secrets, Date.now());
    } catch {
      // The server does not have the file's secrets either, so the current ones stay in use.
    }
  }

  /** Renews the certificate if the file has changed, it is old, or the clock was set back. Does not reject. */
  refresh(nowMs: number): Promise<void> {
    return this.#renewal ??= this.#renew(nowMs).finally(() => this.#renewal = undefined);
  }

  /** Like `refresh`, but it does not share a renewal that may have read the file before this call. */
  async reload(): Promise<void> {
    await this.#renewal;
    await this.refresh(Date.now());
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #renew(nowMs: number): Promise<void> {
    const before = this.#issued;
    const secrets = this.#secretsToUse();
    const ageMs = nowMs - before.issuedMs;
    if (secrets === before.secrets && ageMs < RENEWAL_AGE_MS && ageMs > -CLOCK_SKEW_MS_MAX / 2) return;
    const path = this.#identity.file;
    try {
      await this.#issue(secrets, nowMs);
    } catch (error) {
      return this.#log.warn("cannot renew the certificate from the secret file; retrying", { path, error });
    }
    const { caNames } = this.#issued;
    if (caNames.join() === before.caNames.join()) return;
    this.#log.info("loaded the changed secret file", { path, "signing-ca": caNames[0], "trusted-cas": caNames });
  }

  /** Returns the file's secrets, or those in use if the file has none of them. */
  #secretsToUse(): Secrets {
    const found = this.#secrets.current;
    const used = this.#issued.secrets;
    const isRelated = found.some((secret) => used.some((other) => equalBytes(secret, other)));
    if (!isRelated && found !== this.#unrelated) {
      this.#log.warn("the changed secret file has none of the secrets in use; ignoring it until a restart", {
        path: this.#identity.file,
        remedy: conditionOf("SECRET_FILE_UNRELATED").remedy,
      });
    }
    this.#unrelated = isRelated ? undefined : found;
    return isRelated ? found : used;
  }

  async #issue(secrets: Secrets, nowMs: number): Promise<void> {
    const role = this.#role;
    const realm = role === "peer" ? "peer" : "client";
    const { commonName, hosts } = this.#identity;
    const ca = await DerivedCa.of(secrets[0], realm);
    const bundle = await derivedBundle(secrets, realm);
    const caNames = commonNamesIn(bundle);
    const names = role === "caller" ? caNames.map(heldCaHost) : subjectNames(hosts);
    const generation = role === "caller" ? SECRET_GENERATION : 0;
    const made = await ca.issue(
      { commonName, generation, hosts: names, usages: USAGES[role], lifetimeMs: LIFETIME_MS },
      nowMs,
    );
    lastUsed.set(this.#identity, secrets);
    this.#issued = {
      pair: { ...made, own: readCertificate(certificatesIn(made.certificate)[0]) },
      bundle,
      caNames,
      secrets,
      issuedMs: nowMs,
    };
  }
}

/** Returns the hosts in the form that SANs require: ASCII, without an IPv6 zone or a trailing dot. */
function subjectNames(hosts: readonly string[]): string[] {
  const names = hosts.filter(Boolean).flatMap((host) => isWildcardHost(host) ? machineNames() : [host])
    .map((host) => isIP(host) === 0 ? domainToASCII(host.replace(/\.$/, "")) : normalAddress(host));
  return [...new Set(names)].filter(Boolean);
}

function machineNames(): string[] {
  // Listing the interfaces needs a netlink socket, which systemd's RestrictAddressFamilies= may forbid.
  const interfaces = Object.values(attempt(networkInterfaces) ?? {});
  return [hostname(), ...interfaces.flatMap((list = []) => list.map(({ address }) => address))];
}
