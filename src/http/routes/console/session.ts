import { utf8, utf8Text } from "../../../base/bytes.ts";
import { LOGIN_NAME_SIZE_MAX } from "../../../base/limits.ts";
import { cookieOf, withoutParameters } from "../../../base/text/header_values.ts";
import { parseObject } from "../../../base/text/json_text.ts";
import { ownError, type RpcError } from "../../../transport/rpc/call/mod.ts";
import { readBytes, RequestRoom } from "../../call/mod.ts";
import type { HttpRequest } from "../../exchange/mod.ts";
import type { Central, Credentials } from "../central/mod.ts";
import { connectErrorResponse } from "../connect/mod.ts";

/** Maximum size of a login request. */
const LOGIN_REQUEST_SIZE_MAX = 4096;

const JSON_TYPE = "application/json";

export interface SessionOptions {
  readonly central: Central;
  /** The cookie's name. Cookies are not scoped by port, so clusters on one machine need different names. */
  readonly cookie: string;
}

/** Logs console users in and out. A session is a cookie that holds etcd's auth token. */
export class Sessions {
  readonly #cookie: string;
  readonly #central: Central;

  constructor({ central, cookie }: SessionOptions) {
    this.#cookie = cookie;
    this.#central = central;
  }

  /** The token that a request's cookies hold. */
  tokenOf({ headers }: HttpRequest): string | undefined {
    return cookieOf(headers.get("cookie"), this.#cookie);
  }

  async respond(request: HttpRequest): Promise<Response> {
    if (withoutParameters(request.headers.get("content-type")) !== JSON_TYPE) {
      return connectErrorResponse(
        request,
        ownError("INVALID_REQUEST", { detail: `the content type has to be ${JSON_TYPE}` }),
      );
    }
    if (request.method === "DELETE") return await this.#end(request);
    if (request.method !== "POST") return new Response(null, { status: 405, headers: { allow: "POST, DELETE" } });
    try {
      const token = await this.#central.logIn(await credentialsOf(request), request);
      // Invalidate the replaced token: another tab may still use it, and no later logout would end it.
      const replaced = this.tokenOf(request);
      if (replaced !== undefined) await this.#central.logOut(replaced, request).catch(() => {});
      return this.#withCookie(noContent(), token, request);
    } catch (reason) {
      return connectErrorResponse(request, reason);
    }
  }

  /**
   * Logs out. The cookie is removed even if the token cannot be invalidated, because the user may be leaving a shared
   * computer.
   */
  async #end(request: HttpRequest): Promise<Response> {
    const token = this.tokenOf(request);
    const ended = token === undefined ? undefined : this.#central.logOut(token, request);
    const response = await ended?.catch((reason) => connectErrorResponse(request, reason)) ?? noContent();
    return this.#withCookie(response, "", request, "; Max-Age=0");
  }

  #withCookie(response: Response, token: string, { isSecure, headers }: HttpRequest, rest = ""): Response {
    // Behind a proxy that terminates TLS, only the origin shows that the browser uses HTTPS.
    const secure = isSecure || headers.get("origin")?.startsWith("https:") ? "; Secure" : "";
    const cookie = `${this.#cookie}=${token}; HttpOnly; SameSite=Strict; Path=/console/${secure}${rest}`;
    response.headers.set("set-cookie", cookie);
    return response;
  }
}

function noContent(): Response {
  return new Response(null, { status: 204 });
}

/** Reads the body of a login request. Throws an RpcError if it is malformed. */
async function credentialsOf(request: HttpRequest): Promise<Credentials> {
  const body = await readBytes(request, new RequestRoom(request, LOGIN_REQUEST_SIZE_MAX), notLogin);
  const { name, password } = parseObject(utf8Text(body)) ?? {};
  if (typeof name === "string" && typeof password === "string" && utf8(name).length <= LOGIN_NAME_SIZE_MAX) {
    return { name, password };
  }
  throw notLogin();
}

function notLogin(): RpcError {
  return ownError("INVALID_REQUEST", { detail: 'a login is {"name": "...", "password": "..."}' });
}
