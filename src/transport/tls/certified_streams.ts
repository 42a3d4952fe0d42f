/** Closes the open connections whose certificate has been revoked, by the cluster, a CRL or the removal of its CA. */

import type { Revocations } from "../../base/tls/revocations.ts";
import type { Logger } from "../../io/log.ts";
import type { ByteStream, ChainRequest } from "../../io/net.ts";
import { readCertificate } from "./certificate.ts";

/** The interval at which the TLS files are checked for changes. */
export const TRUST_LOOK_MS = 500;
/** How long chains are verified before other work may run. */
const SLICE_MS = 2;

/** What decides whether a certificate is trusted. Each value stays identical until its source changes. */
export interface Trust {
  /** The configured CAs in PEM, or undefined if there are none. */
  readonly bundle: string | undefined;
  /** The serial numbers in the CRL. */
  readonly revoked: ReadonlySet<string>;
  /** What the cluster has revoked. */
  readonly revocations: Revocations;
}

/** The role of the other side of a connection. */
type Usage = ChainRequest["usage"];

export interface CertifiedStreamsParts {
  readonly log: Logger;
  readonly endpoint: "client" | "peer";
  readonly currentTrust: () => Trust;
  /**
   * Throws the reason why `trust` does not cover a chain. The chain's expiry is no such reason. `earlier` is the trust
   * that has last covered the chain.
   */
  readonly check: (certificates: readonly Uint8Array[], usage: Usage, trust: Trust, earlier?: Trust) => void;
}

interface Certified {
  readonly usage: Usage;
  /** The trust that has last covered the stream. A handshake does not count, since it may have overlapped a change. */
  coveredBy: Trust | undefined;
}

export class CertifiedStreams {
  readonly #parts: CertifiedStreamsParts;
  readonly #streams = new Map<ByteStream, Certified>();
  #trust: Trust | undefined;
  /** Whether a review is scheduled or in progress. */
  #isActive = false;
  #looksWhileIdle = false;

  constructor(parts: CertifiedStreamsParts) {
    this.#parts = parts;
  }

  /** Tracks a stream until it closes, unless the other side has shown no certificate. */
  add(stream: ByteStream, usage: Usage): void {
    if (!stream.security?.certificates.length) return;
    this.#streams.set(stream, { usage, coveredBy: undefined });
    if (!this.#isActive) this.#schedule();
  }

  /** Sets whether the trust is looked at while there are no streams. By default it is not. */
  set looksWhileIdle(looks: boolean) {
    this.#looksWhileIdle = looks;
    if (!this.#isActive) this.#schedule();
  }

  /** Closes the streams whose certificate the cluster has revoked, before any other work runs. */
  reviewNow(): void {
    const found = this.#parts.currentTrust();
    // A change of the files still has to last until the next look.
    const trust = { ...this.#trust ?? found, revocations: found.revocations };
    for (const [stream, certified] of this.#streams) {
      if (!stream.isClosed) this.#closeUnlessCovered(stream, certified, trust);
    }
  }

  #schedule(): void {
    this.#isActive = this.#looksWhileIdle || this.#streams.size > 0;
    if (this.#isActive) setTimeout(() => this.#look(), TRUST_LOOK_MS).unref();
  }

  #look(): void {
    const found = this.#parts.currentTrust();
    const trust = this.#trust;
    if (trust !== undefined && found.bundle === trust.bundle && found.revoked === trust.revoked) {
      this.#trust = found.revocations === trust.revocations ? trust : found;
      return this.#review(this.#streams.entries(), this.#trust);
    }
    // A change of a file must last until the next look. A bundle that is being written may lack CAs for a moment.
    this.#trust = found;
    for (const stream of this.#streams.keys()) if (stream.isClosed) this.#streams.delete(stream);
    this.#schedule();
  }

  #review(remaining: MapIterator<[ByteStream, Certified]>, trust: Trust): void {
    const untilMs = performance.now() + SLICE_MS;
    for (const [stream, certified] of remaining) {
      if (stream.isClosed) this.#streams.delete(stream);
      else if (certified.coveredBy !== trust) {
        this.#closeUnlessCovered(stream, certified, trust);
        if (performance.now() >= untilMs) return void setTimeout(() => this.#review(remaining, trust)).unref();
      }
    }
    this.#schedule();
  }

  #closeUnlessCovered(stream: ByteStream, certified: Certified, trust: Trust): void {
    const { log, endpoint, check } = this.#parts;
    const { certificates } = stream.security!;
    try {
      check(certificates, certified.usage, trust, certified.coveredBy);
      certified.coveredBy = trust;
    } catch (error) {
      log.warn(`closed a ${endpoint} connection whose certificate is no longer trusted`, {
        "remote-addr": stream.remoteAddress,
        "common-name": readCertificate(certificates[0]).commonName,
        error: (error as Error).message,
      });
      this.#streams.delete(stream);
      stream.destroy();
    }
  }
}
