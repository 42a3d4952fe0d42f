/**
 * The cluster's record of revoked client certificates. It consists of these texts in a `RecordRole` (frozen):
 *
 *     serial HEX                 the certificate with this serial number is revoked
 *     user GENERATION NAME       this user's certificates of lower generations are revoked
 *
 * No text is ever deleted, and of several for one user the highest counts. So no change lowers a generation, and two
 * records are merged by uniting their texts.
 */

import { NO_REVOCATIONS, type Revocations } from "../../base/tls/revocations.ts";
import { AuthChanges, type ChangedMember } from "./auth_changes.ts";
import { RecordRole } from "./record_role.ts";

export const REVOCATIONS_ROLE = "keelson:revoked-certificates";

const SERIAL = /^serial ([0-9a-f]+)$/;
const USER = /^user (\d{1,9}) (.+)$/s;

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

  addSerial(serial: string): Promise<void> {
    return this.#role.add(`serial ${serial}`);
  }

  /** Has no effect if the user has this generation already, or a higher one. */
  async raiseGeneration(user: string, generation: number): Promise<void> {
    if (generation > this.generationOf(user)) await this.#role.add(`user ${generation} ${user}`);
  }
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
  return { serials, generations };
}
