/** An `HttpRequest` as the fetch `Request` that Hono takes. Its parts are made when a route first asks for them. */

import type { HttpRequest } from "./request.ts";

/** The origin of every URL. The real host may be missing or fit no URL, so routes take it from `c.env`. */
const URL_ORIGIN = "http://localhost";

/**
 * A fetch `Headers` gets at most this many fields, because it takes quadratic time: a second to fill with 8,000 names
 * on Bun, or to iterate over 2,000 on Deno. Routes read it only to choose a format or an encoding.
 */
const FETCH_FIELDS_MAX = 128;

/** Returns the first FETCH_FIELDS_MAX headers, for a fetch `Request`. `HttpRequest.headers` has all of them. */
export function fetchFieldsOf({ headers }: HttpRequest): [string, string][] {
  return [...headers].slice(0, FETCH_FIELDS_MAX);
}

export function fetchRequestOf(request: HttpRequest): Request {
  return new LazyRequest(request) as unknown as Request;
}

class LazyRequest {
  readonly method: string;
  readonly #request: HttpRequest;
  #headers: Headers | undefined = undefined;
  #signal: AbortSignal | undefined = undefined;
  #whole: Request | undefined = undefined;

  constructor(request: HttpRequest) {
    this.method = request.method;
    this.#request = request;
  }

  /**
   * The request's URL, with backslashes and "#" percent-encoded. A URL parser would otherwise take a backslash for a
   * slash and cut off a fragment; Go does neither.
   */
  get url(): string {
    return URL_ORIGIN + this.#request.target.replace(/[\\#]/g, encodeURIComponent);
  }

  get headers(): Headers {
    return this.#headers ??= new Headers(fetchFieldsOf(this.#request));
  }

  /** Aborted when the request is over. */
  get signal(): AbortSignal {
    if (this.#signal !== undefined) return this.#signal;
    const controller = new AbortController();
    this.#request.keep({ close: () => controller.abort() });
    return this.#signal = controller.signal;
  }

  #real(): Request {
    if (this.#whole !== undefined) return this.#whole;
    const { method, url, headers, signal } = this;
    const body = method === "GET" || method === "HEAD" ? undefined : this.#bodyStream();
    return this.#whole = new Request(url, { method, headers, signal, body, duplex: "half" } as RequestInit);
  }

  #bodyStream(): ReadableStream<Uint8Array> {
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const writer = writable.getWriter();
    this.#request.body.read((chunk) => writer.write(chunk))
      .then(() => writer.close(), (reason) => writer.abort(reason))
      // The route has canceled the stream.
      .catch(() => {});
    return readable;
  }

  // All other properties delegate to a real Request, which is created on first use.
  static {
    const { prototype } = LazyRequest;
    for (const name of Object.getOwnPropertyNames(Request.prototype)) {
      if (name === "method" || Object.hasOwn(prototype, name)) continue;
      Object.defineProperty(prototype, name, {
        get(this: LazyRequest): unknown {
          const real = this.#real();
          const value: unknown = Reflect.get(real, name);
          return typeof value === "function" ? value.bind(real) : value;
        },
      });
    }
  }
}
