/** Sends the HTTP requests to object stores and credential sources, and decides which failures are transient. */

import { getCACertificates } from "node:tls";
import { utf8Text } from "../../base/bytes.ts";
import { ObjectsError } from "../objects.ts";
import { type Environment, HttpClient, type HttpRequest, type HttpResponse, proxyFor } from "../outbound/mod.ts";
import { WatchedFiles } from "../watched/mod.ts";
import { refused } from "./remote.ts";

const REQUEST_MS_MAX = 300_000;
/** A connection that is silent for this long is abandoned. Uploads get additional time for their size. */
const IDLE_MS_MAX = 30_000;
const UPLOAD_BYTES_PER_MS_MIN = 32;
/** The timeout of a request for credentials. */
export const CREDENTIALS_MS_MAX = 10_000;
/**
 * A dummy proxy setting for Microsoft's libraries, which send nothing themselves. Without a proxy setting they parse
 * HTTPS_PROXY and HTTP_PROXY, and throw on valid values such as 10.0.0.1:3128.
 */
export const UNUSED_PROXY = { host: "http://localhost", port: 0 };

/** Codes of the runtime for a server that speaks another protocol than its URL says. */
const WRONG_PROTOCOL =
  /^(?:HPE_INVALID_(?:CONSTANT|VERSION|STATUS)|EPROTO|ERR_SSL_.*(?:VERSION|PROTOCOL|HANDSHAKE_FAILURE|ALERT_CERT))/;

/**
 * The error of a request to a server that has never responded. Such a request gets few retries, because a mistyped
 * address is more likely than an outage.
 */
export class NeverReached extends ObjectsError {}

export class Transport {
  readonly #environment: Environment;
  readonly #caVariable: string;
  readonly #clients: { readonly current: HttpClient };
  readonly #direct = new HttpClient("", {});
  /** The origins that have responded. */
  readonly #reached = new Set<string>();

  /**
   * `environment` may configure a proxy. The CA bundle's path is the value of the variable named `caVariable`, or else
   * `caPath`. Throws ObjectsError.
   */
  constructor(environment: Environment, caVariable: string, caPath?: string) {
    this.#environment = environment;
    this.#caVariable = caVariable;
    this.#clients = watchClient(environment, caVariable, environment[caVariable] || caPath);
  }

  /** Sends an HTTP request, and resolves to the response, whatever its status. Rejects with ObjectsError. */
  send(url: URL, request: HttpRequest): Promise<HttpResponse> {
    return this.#send(this.#clients.current, url, request);
  }

  /** Like `send`, for a request or response that carries credentials. Over plain HTTP, it bypasses any proxy. */
  sendSecret(url: URL, request: HttpRequest): Promise<HttpResponse> {
    return this.#send(url.protocol === "https:" ? this.#clients.current : this.#direct, url, request);
  }

  async #send(client: HttpClient, url: URL, request: HttpRequest): Promise<HttpResponse> {
    try {
      if (client !== this.#direct) proxyFor(url, this.#environment);
    } catch (cause) {
      throw refused((cause as Error).message, { cause });
    }
    try {
      const response = await client.send(url, request);
      this.#reached.add(url.origin);
      return response;
    } catch (cause) {
      const { code = "", message, statusCode } = cause as NodeJS.ErrnoException & { statusCode?: number };
      if (/CERT|UNABLE_TO_/.test(code) && !code.startsWith("ERR_SSL_")) {
        const hint = /ISSUER|SELF_SIGNED|LEAF/.test(code) ? `; if it uses a private CA, set ${this.#caVariable}` : "";
        throw refused(`cannot verify the certificate of ${url.host}: ${message}${hint}`, { cause });
      }
      const text = `request to ${url.host} failed: ${message.trim() || code}`;
      if (WRONG_PROTOCOL.test(code)) throw refused(`${text}; check that it serves ${url.protocol}//`, { cause });
      // `statusCode` is set if a proxy has refused the tunnel.
      if (statusCode !== undefined && !isTransientStatus(statusCode)) throw refused(text, { cause });
      throw new (this.#reached.has(url.origin) ? ObjectsError : NeverReached)("away", text, { cause });
    }
  }
}

/** Whether the same request may succeed later. */
export function isTransientStatus(status: number): boolean {
  return status === 408 || status === 429 || (status >= 500 && ![501, 505, 511].includes(status));
}

/** Returns the timeouts for a request to the object store with this body. */
export function timeLimitsOf(body: Uint8Array | undefined): Pick<HttpRequest, "timeoutMs" | "idleMsMax"> {
  return { timeoutMs: REQUEST_MS_MAX, idleMsMax: IDLE_MS_MAX + (body?.length ?? 0) / UPLOAD_BYTES_PER_MS_MIN };
}

/**
 * Returns the HTTP client, which is replaced when the CA bundle at `path` changes. As in AWS's tools, that bundle
 * replaces the default CAs. `variable` names its setting in errors.
 */
function watchClient(environment: Environment, variable: string, path?: string): { readonly current: HttpClient } {
  if (path === undefined) {
    // The system's CAs, and the runtime's for machines that have none. The latter include NODE_EXTRA_CA_CERTS.
    const cas = new Set([...getCACertificates("system"), ...getCACertificates("default")]);
    return { current: new HttpClient([...cas].join("\n"), environment) };
  }
  const read = ([file]: readonly Uint8Array[]): HttpClient => {
    if (utf8Text(file).includes("-----END CERTIFICATE-----")) return new HttpClient(utf8Text(file), environment);
    throw refused(`${variable}: ${path} has no PEM certificate`);
  };
  try {
    // An unusable change is not logged. If the previous CAs no longer verify the store, each request says so.
    return new WatchedFiles([path], read, () => {});
  } catch (error) {
    if (error instanceof ObjectsError) throw error;
    throw refused(`cannot read ${variable}: ${(error as Error).message}`);
  }
}
