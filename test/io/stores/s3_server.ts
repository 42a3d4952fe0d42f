/**
 * An S3 bucket in memory, with the operations that a backup needs. It checks signatures, and lists two names per page.
 */
import { createHash, createHmac } from "node:crypto";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import type { Identity } from "../../harness/certificates.ts";

export const CREDENTIALS = { AWS_ACCESS_KEY_ID: "reader", AWS_SECRET_ACCESS_KEY: "a secret", AWS_REGION: "eu-1" };
const PAGE_SIZE = 2;

export interface Answer {
  readonly status: number;
  readonly headers?: Record<string, string>;
  /** The connection is closed in the middle of the body. */
  readonly isCut?: boolean;
  readonly body?: Uint8Array | string;
}

export class S3Server {
  readonly contents = new Map<string, Uint8Array>();
  /** Each replaces one response. */
  readonly faults: Answer[] = [];
  /** Method, host and path of each request. */
  readonly requests: string[] = [];
  /** What becomes of `If-None-Match`. */
  conditionalWrites: "honored" | "ignored" | "rejected" = "honored";
  /** As Google Cloud Storage does under a retention policy. */
  forbidsOverwrites = false;
  /** The next uploads are stored, but fail with status 500. */
  lostResponseCount = 0;
  /** As rclone does; a start-after that is not a key is then ignored. */
  listsByAge = false;
  /** As a bucket policy does, it denies an upload that lacks one of these headers. */
  demandedHeaders: Record<string, string> = {};
  /** A missing object gives 403, as it does for credentials that may not list the whole bucket. */
  hidesMissingObjects = false;
  /** How listings encode keys. */
  encodeKey: (key: string) => string = encodeURIComponent;
  readonly #scheme: string;
  readonly #server: Server;

  private constructor(identity: Identity | undefined) {
    const serve = async (request: IncomingMessage, response: ServerResponse) => {
      const parts: Uint8Array[] = [];
      for await (const part of request) parts.push(part);
      const data = Buffer.concat(parts);
      this.requests.push(`${request.method} ${request.headers.host}${request.url}`);
      const { status, headers, body, isCut } = this.faults.shift() ?? refusal(request, data) ??
        this.#answer(request, data);
      response.writeHead(status, headers);
      if (isCut) response.write(body, () => response.destroy());
      else response.end(body);
    };
    this.#scheme = identity ? "https" : "http";
    this.#server = identity
      ? createTlsServer({ cert: identity.certificate, key: identity.key }, serve)
      : createServer(serve);
  }

  static async start(identity?: Identity): Promise<S3Server> {
    const made = new S3Server(identity);
    await new Promise<void>((resolve) => made.#server.listen(0, "127.0.0.1", resolve));
    return made;
  }

  get url(): string {
    return `${this.#scheme}://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #answer({ method, url, headers }: IncomingMessage, data: Uint8Array): Answer {
    const { pathname, searchParams } = new URL(url!, "http://s3");
    const root = headers.host!.startsWith("bucket.") ? "/" : "/bucket/";
    if (!pathname.startsWith(root)) return { status: 404, body: error("NoSuchBucket") };
    const name = decodeURIComponent(pathname.slice(root.length));
    if (name === "") return { status: 200, body: this.#list(searchParams) };
    const stored = this.contents.get(name);
    if (method !== "PUT" && "x-amz-server-side-encryption" in headers) {
      return { status: 400, body: error("InvalidArgument") };
    }
    if (method === "PUT") {
      const isSigned = (name: string) => new RegExp(`[=;]${name}[;,]`).test(headers.authorization!);
      if (Object.entries(this.demandedHeaders).some(([name, value]) => headers[name] !== value || !isSigned(name))) {
        return { status: 403, body: error("AccessDenied") };
      }
      // A bucket with Object Lock requires this checksum.
      if (headers["content-md5"] !== createHash("md5").update(data).digest("base64")) {
        return { status: 400, body: error("InvalidRequest") };
      }
      const condition = headers["if-none-match"] === "*" ? this.conditionalWrites : "ignored";
      if (condition === "rejected") return { status: 501, body: error("NotImplemented") };
      if (condition === "honored" && stored !== undefined) {
        return { status: 412, body: error("PreconditionFailed") };
      }
      if (this.forbidsOverwrites && stored !== undefined) return { status: 403, body: error("RetentionPolicyNotMet") };
      this.contents.set(name, data);
      return { status: this.lostResponseCount-- > 0 ? 500 : 200 };
    }
    if (method === "DELETE") {
      this.contents.delete(name);
      return { status: 204 };
    }
    if (stored === undefined && this.hidesMissingObjects) return { status: 403, body: error("AccessDenied") };
    if (stored === undefined) return { status: 404, body: error("NoSuchKey") };
    const range = /^bytes=0-(\d+)$/.exec(headers.range ?? "");
    if (range !== null && stored.length === 0) return { status: 416, body: error("InvalidRange") };
    return range === null
      ? { status: 200, body: stored }
      : { status: 206, body: stored.subarray(0, Number(range[1]) + 1) };
  }

  #list(query: URLSearchParams): string {
    const [prefix, delimiter] = [query.get("prefix") ?? "", query.get("delimiter")];
    const after = query.get("continuation-token") ?? query.get("start-after") ?? "";
    const found = new Set(
      [...this.contents.keys()].filter((name) => name.startsWith(prefix)).map((name) => {
        const end = delimiter === null ? -1 : name.indexOf(delimiter, prefix.length);
        return end < 0 ? name : name.slice(0, end + 1);
      }),
    );
    const all = [...found];
    const names = this.listsByAge ? all.slice(all.indexOf(after) + 1) : all.filter((name) => name > after).sort();
    const page = names.slice(0, PAGE_SIZE).map((name) =>
      delimiter !== null && name.endsWith(delimiter)
        ? `<CommonPrefixes><Prefix>${this.encodeKey(name)}</Prefix></CommonPrefixes>`
        : `<Contents><Key>${this.encodeKey(name)}</Key><Size>${this.contents.get(name)!.length}</Size></Contents>`
    );
    const isTruncated = names.length > PAGE_SIZE;
    const next = isTruncated ? `<NextContinuationToken>${escaped(names[PAGE_SIZE - 1]!)}</NextContinuationToken>` : "";
    return `<ListBucketResult><IsTruncated>${isTruncated}</IsTruncated>${next}${page.join("")}</ListBucketResult>`;
  }
}

export function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}

export function error(code: string): string {
  return `<Error><Code>${code}</Code><Message>no</Message></Error>`;
}

/** Signature Version 4, as its documentation has it. */
function refusal({ method, url, headers }: IncomingMessage, data: Uint8Array): Answer | undefined {
  const match = /Credential=reader\/(\d+\/eu-1\/s3\/aws4_request), ?SignedHeaders=([^,]+), ?Signature=(\w+)$/
    .exec(headers.authorization ?? "");
  if (match === null && headers.authorization?.includes("Credential=reader/")) {
    return { status: 400, headers: { "x-amz-bucket-region": "eu-1" }, body: error("AuthorizationHeaderMalformed") };
  }
  if (match === null) return { status: 403, body: error("AccessDenied") };
  const [, scope, names, signature] = match;
  const digest = headers["x-amz-content-sha256"] as string;
  if (digest !== "UNSIGNED-PAYLOAD" && digest !== sha256(data)) {
    return { status: 400, body: error("XAmzContentSHA256Mismatch") };
  }
  const { pathname, searchParams } = new URL(url!, "http://s3");
  const canonical = [
    method,
    pathname.split("/").map((part) => encoded(decodeURIComponent(part))).join("/"),
    [...searchParams].map(([name, value]) => `${encoded(name)}=${encoded(value)}`).sort().join("&"),
    ...names.split(";").map((name) => `${name}:${headers[name]}`),
    "",
    names,
    digest,
  ].join("\n");
  const text = ["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, sha256(canonical)].join("\n");
  let key: string | Uint8Array = `AWS4${CREDENTIALS.AWS_SECRET_ACCESS_KEY}`;
  for (const part of [...scope.split("/"), text]) key = createHmac("sha256", key).update(part).digest();
  return Buffer.from(key).toString("hex") === signature
    ? undefined
    : { status: 403, body: error("SignatureDoesNotMatch") };
}

function encoded(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}

function sha256(data: string | Uint8Array): string {
  return createHash("sha256").update(data).digest("hex");
}
