/** How the object store and every source of credentials are reached, and which of their failures may pass. */

import { ObjectsError } from "../objects.ts";
import { type Environment, HttpClient, type HttpRequest, type HttpResponse, proxyFor } from "../outbound/mod.ts";

/** Codes of the runtime for a server that speaks another protocol than its URL says. */
const WRONG_PROTOCOL =
  /^(?:HPE_INVALID_(?:CONSTANT|VERSION|STATUS)|EPROTO|ERR_SSL_.*(?:VERSION|PROTOCOL|HANDSHAKE_FAILURE|ALERT_CERT))/;

/** A server that has never responded is more likely mistyped than down, and gets few attempts. */
export class NeverReached extends ObjectsError {}

export class Transport {
  readonly #environment: Environment;
  readonly #http: HttpClient;
  readonly #direct = new HttpClient("", {});
  /** The origins that have responded. */
  readonly #reached = new Set<string>();

  /** `ca` is the PEM bundle that verifies servers. `environment` may name a proxy. */
  constructor(ca: string, environment: Environment) {
    this.#environment = environment;
    this.#http = new HttpClient(ca, environment);
  }

  /** Resolves with a response of any status. Rejects with ObjectsError. */
  send(url: URL, request: HttpRequest): Promise<HttpResponse> {
    return this.#send(this.#http, url, request);
  }

  /** The same for a request that credentials are in, or in whose response. In plain HTTP they must not pass through a proxy. */
  sendSecret(url: URL, request: HttpRequest): Promise<HttpResponse> {
    return this.#send(url.protocol === "https:" ? this.#http : this.#direct, url, request);
  }

  async #send(client: HttpClient, url: URL, request: HttpRequest): Promise<HttpResponse> {
    try {
      if (client === this.#http) proxyFor(url, this.#environment);
    } catch (cause) {
      throw new ObjectsError("refused", (cause as Error).message, { cause });
    }
    try {
      const response = await client.send(url, request);
      this.#reached.add(url.origin);
      return response;
    } catch (cause) {
      const { code = "", message, statusCode } = cause as NodeJS.ErrnoException & { statusCode?: number };
      if (/CERT|UNABLE_TO_/.test(code) && !code.startsWith("ERR_SSL_")) {
        const hint = /ISSUER|SELF_SIGNED|LEAF/.test(code) ? "; if it uses a private CA, set AWS_CA_BUNDLE" : "";
        throw new ObjectsError("refused", `cannot verify the certificate of ${url.host}: ${message}${hint}`, { cause });
      }
      const text = `request to ${url.host} failed: ${message.trim() || code}`;
      if (WRONG_PROTOCOL.test(code)) {
        throw new ObjectsError("refused", `${text}; check that it serves ${url.protocol}//`, { cause });
      }
      // The status with which a proxy has refused the tunnel.
      if (statusCode !== undefined && !isTransientStatus(statusCode)) {
        throw new ObjectsError("refused", text, { cause });
      }
      throw new (this.#reached.has(url.origin) ? ObjectsError : NeverReached)("away", text, { cause });
    }
  }
}

/** Whether the same request may succeed later. */
export function isTransientStatus(status: number): boolean {
  return status === 408 || status === 429 || (status >= 500 && ![501, 505, 511].includes(status));
}
