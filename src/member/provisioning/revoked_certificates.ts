/**
 * The cluster's record of revoked client certificates. It consists of these texts in a `RecordRole` (frozen):
 *
 *     serial HEX                 the certificate with this serial number is revoked
 *     user GENERATION NAME       this user's certificates of lower generations are revoked
 *     issued GENERATION NAME     this user has a certificate of this generation, ahead of its revocation of the others
 *
 * No text is ever deleted, and of several for one user the highest counts. So no change lowers a generation, and two
 * records are merged by uniting their texts.
 */

import { utf8Text } from "../../base/bytes.ts";
import { NO_REVOCATIONS, type Revocations } from "../../base/tls/revocations.ts";
import type { Permission } from "../../state/auth/mod.ts";
import { AuthChanges, type ChangedMember } from "./auth_changes.ts";
import { RecordRole } from "./record_role.ts";

export const REVOCATIONS_ROLE = "keelson:revoked-certificates";

const SERIAL = /^serial ([0-9a-f]+)$/;
const USER = /^user (\d{1,9}) (.+)$/s;
const ISSUED = /^issued (\d{1,9}) (.+)$/s;

/** A change rejects with ChangeError. */
export class RevokedCertificates {
  readonly #role: RecordRole;
  readonly #parsed = new WeakMap<object, Revocations>();

  constructor(member: ChangedMember) {
    this.#role = new RecordRole(REVOCATIONS_ROLE, new AuthChanges(member, () => {}));
  }

  /** This is the same object until the record changes. */
  get current(): Revocations {
    const { texts } = this.#role;
    if (texts.size === 0) return NO_REVOCATIONS;
    if (!this.#parsed.has(texts)) this.#parsed.set(texts, revocationsOf(texts));
    return this.#parsed.get(texts)!;
  }

  generationOf(user: string): number {
    return this.current.generations.get(user) ?? 0;
  }

  /** Returns the highest generation that the user's certificates are known to have. */
  highestGenerationOf(user: string): number {
    let highest = this.generationOf(user);
    for (const text of this.#role.texts) {
      const [, generation, name] = ISSUED.exec(text) ?? [];
      if (name === user) highest = Math.max(highest, Number(generation));
    }
    return highest;
  }

  async recordIssued(user: string, generation: number): Promise<void> {
    if (generation > this.highestGenerationOf(user)) await this.#role.add(`issued ${generation} ${user}`);
  }

  addSerial(serial: string): Promise<void> {
    return this.#role.add(`serial ${serial}`);
  }

  /** Has no effect if the user has this generation already, or a higher one. */
  async raiseGeneration(user: string, generation: number): Promise<void> {
    if (generation > this.generationOf(user)) await this.#role.add(`user ${generation} ${user}`);
  }
}

/** Whether a permission of REVOCATIONS_ROLE revokes something. */
export function isRevocation({ key }: Permission): boolean {
  return !ISSUED.test(utf8Text(key).slice(REVOCATIONS_ROLE.length + 1));
}

function revocationsOf(texts: ReadonlySet<string>): Revocations {
  const serials = new Set<string>();
  const generations = new Map<string, number>();
  for (const text of texts) {
    const serial = SERIAL.exec(text)?.[1];
    if (serial !== undefined) serials.add(serial);
    const [, generation, user] = USER.exec(text) ?? [];
    if (user !== undefined) generations.set(user, Math.max(Number(generation), generations.get(user) ?? 0));
  }
  return serials.size + generations.size === 0 ? NO_REVOCATIONS : { serials, generations };
}
