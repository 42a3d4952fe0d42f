/** A container of Azure Blob Storage in memory, for faults that Azurite cannot show. It lists two names a page. */
import { createHash } from "node:crypto";
import type { Identity } from "../../harness/certificates.ts";
import { escaped } from "./s3_server.ts";

export const SAS_TOKEN = "sv=2026-04-06&sig=top%2Bsecret";
const PAGE_SIZE = 2;

export function failure(status: number, code: string, more = ""): Response {
  const body = `<Error><Code>${code}</Code><Message>no\nRequestId:1</Message>${more}</Error>`;
  return new Response(body, { status, headers: { "x-ms-error-code": code } });
}

export function succeed(status: number, body?: string | Uint8Array): Response {
  const headers = { "x-ms-request-id": "1", etag: '"1"', "content-type": "application/xml" };
  return new Response(body as BodyInit, { status, headers });
}

export function listing(blobs: string, marker = ""): string {
  return `<EnumerationResults><Blobs>${blobs}</Blobs><NextMarker>${marker}</NextMarker></EnumerationResults>`;
}

export function blob(name: string, properties = "<Content-Length>0</Content-Length>"): string {
  return `<Blob><Name>${escaped(name)}</Name><Properties>${properties}</Properties></Blob>`;
}

export class AzureServer {
  readonly contents = new Map<string, Uint8Array>();
  /** Each replaces one response. */
  readonly faults: Response[] = [];
  readonly requests: URL[] = [];
  /** It accepts SAS_TOKEN, and the bearer tokens for which this is true. */
  acceptsToken: (token: string) => boolean = () => false;
  readonly #server: Bun.Server<undefined>;

  constructor(identity?: Identity) {
    this.#server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      tls: identity && { cert: identity.certificate, key: identity.key },
      fetch: async (request) => {
        this.requests.push(new URL(request.url));
        const data = await request.bytes();
        return this.faults.shift() ?? this.#respond(request, data);
      },
    });
  }

  get url(): string {
    return `${this.#server.url.origin}/account`;
  }

  [Symbol.dispose](): void {
    void this.#server.stop(true);
  }

  #respond({ method, url, headers }: Request, data: Uint8Array): Response {
    const { pathname, searchParams } = new URL(url);
    const token = headers.get("authorization")?.replace("Bearer ", "");
    if (token !== undefined && !this.acceptsToken(token)) return failure(401, "InvalidAuthenticationInfo");
    if (token === undefined && searchParams.get("sig") !== "top+secret") return failure(403, "AuthenticationFailed");
    const [, , container, ...path] = pathname.split("/");
    if (container !== "container") return failure(404, "ContainerNotFound");
    if (searchParams.get("comp") === "list") return succeed(200, this.#list(searchParams));
    const name = decodeURIComponent(path.join("/"));
    const stored = this.contents.get(name);
    if (method === "PUT") {
      if (headers.get("content-md5") !== createHash("md5").update(data).digest("base64")) return failure(400, "Md5");
      if (stored !== undefined && headers.get("if-none-match") === "*") return failure(409, "BlobAlreadyExists");
      this.contents.set(name, data);
      return succeed(201);
    }
    if (stored === undefined) return failure(404, "BlobNotFound");
    if (method === "DELETE") return this.contents.delete(name), succeed(202);
    const last = /^bytes=0-(\d+)$/.exec(headers.get("x-ms-range") ?? "")?.[1];
    if (last === undefined) return succeed(200, stored);
    return stored.length === 0 ? failure(416, "InvalidRange") : succeed(206, stored.subarray(0, Number(last) + 1));
  }

  #list(query: URLSearchParams): string {
    const prefix = query.get("prefix") ?? "";
    const from = query.get("marker") ?? query.get("startFrom") ?? "";
    const found = [...this.contents.keys()].filter((name) => name.startsWith(prefix) && name >= from).map((name) => {
      const end = query.has("delimiter") ? name.indexOf("/", prefix.length) : -1;
      return end < 0 ? name : name.slice(0, end + 1);
    });
    const names = [...new Set(found)].sort();
    const page = names.slice(0, PAGE_SIZE).map((name) =>
      this.contents.has(name)
        ? blob(name, `<Content-Length>${this.contents.get(name)!.length}</Content-Length>`)
        : `<BlobPrefix><Name>${escaped(name)}</Name></BlobPrefix>`
    );
    return listing(page.join(""), escaped(names[PAGE_SIZE] ?? ""));
  }
}
