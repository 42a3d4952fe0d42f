import * as http from "node:http";
import * as https from "node:https";
import { type Environment, proxyFor } from "./proxy.ts";

export interface HttpRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | undefined;
  /** Limit for the whole exchange. */
  readonly timeoutMs: number;
  /** Limit for the wait for the response's head, and for each further part of the response. Default: none. */
  readonly idleMsMax?: number;
  /** Limit for the response's body. Default: none. */
  readonly sizeMax?: number;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Uint8Array;
}

/** Sends requests over reused connections. Idle connections do not keep the process alive. */
export class HttpClient {
  readonly #ca: string;
  readonly #environment: Environment;
  /** The connection pools, keyed by protocol and proxy. */
  readonly #agents = new Map<string, http.Agent>();

  /** `ca` is the PEM bundle that verifies servers. `environment` may name a proxy. */
  constructor(ca: string, environment: Environment) {
    this.#ca = ca;
    this.#environment = environment;
  }

  /**
   * Sends a request, and resolves to the complete response, whatever its status. An error never quotes the response.
   */
  async send(url: URL, request: HttpRequest): Promise<HttpResponse> {
    const { method, body, timeoutMs, idleMsMax = 2 * timeoutMs, sizeMax = Infinity } = request;
    const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>();
    const headers = { ...request.headers, ...(body && { "content-length": String(body.length) }) };
    const options = { method, headers, agent: this.#agentFor(url), rejectUnauthorized: true };
    const outgoing = (url.protocol === "https:" ? https : http).request(url, options, (response) => {
      const chunks: Uint8Array[] = [];
      let size = 0;
      response.on("data", (chunk: Uint8Array) => {
        idleTimer.refresh();
        size += chunk.length;
        if (size > sizeMax) fail(new Error(`the response exceeds ${sizeMax} bytes`));
        else chunks.push(chunk);
      });
      response.on("end", () => {
        const joined = Buffer.concat(chunks);
        // Return a plain Uint8Array instead of the Buffer, because a Buffer's `slice` does not copy.
        const whole = new Uint8Array(joined.buffer, joined.byteOffset, joined.length);
        resolve({ status: response.statusCode!, headers: response.headers, body: whole });
      });
      response.on("error", (cause) => fail(new Error("the connection closed in mid-response", { cause })));
    });
    const fail = (error: Error): void => {
      reject(error);
      outgoing.destroy();
    };
    const timer = setTimeout(() => fail(new Error(`no complete response within ${timeoutMs} ms`)), timeoutMs);
    const idleTimer = setTimeout(() => fail(new Error(`no data received for ${Math.round(idleMsMax)} ms`)), idleMsMax);
    outgoing.on("error", fail);
    outgoing.end(body);
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
      clearTimeout(idleTimer);
    }
  }

  close(): void {
    for (const agent of this.#agents.values()) agent.destroy();
    this.#agents.clear();
  }

  #agentFor(url: URL): http.Agent {
    const proxy = proxyFor(url, this.#environment);
    const key = `${url.protocol}${proxy}`;
    let agent = this.#agents.get(key);
    if (agent === undefined) {
      const options = { keepAlive: true, ...(proxy && { proxyEnv: { HTTP_PROXY: proxy, HTTPS_PROXY: proxy } }) };
      agent = url.protocol === "https:"
        // As in Go, an intermediate CA in the bundle is a trust anchor.
        ? new https.Agent({ ...options, ca: this.#ca, allowPartialTrustChain: true })
        : new http.Agent(options);
      this.#agents.set(key, agent);
    }
    return agent;
  }
}
