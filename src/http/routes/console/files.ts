import { createHash } from "node:crypto";
import { gunzipSync } from "node:zlib";
import type { PackedFile } from "../../../base/packed_files.ts";
import { accepts, listOf } from "../../../base/text/header_values.ts";
import type { HttpField } from "../../../io/net.ts";
import { methodNotAllowed, notFound, textError } from "../../exchange/mod.ts";

/** The console's files, or a message that says why they are unavailable. */
export type ConsoleFiles = readonly PackedFile[] | string;

const PAGE = "index.html";

/** The Content Security Policy. The console may only load its own files and call its own server. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join("; ");

/** The headers of every response under /console/. X-Frame-Options is for browsers that lack `frame-ancestors`. */
export const CONSOLE_FIELDS: readonly HttpField[] = Object.entries({
  "content-security-policy": POLICY,
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
});

interface Served extends PackedFile {
  readonly tag: string;
}

/** Serves the console's files, which are loaded at the first request. */
export class StaticFiles {
  readonly #load: () => Promise<ConsoleFiles>;
  #files: Promise<ReadonlyMap<string, Served> | string> | undefined;

  constructor(load: () => Promise<ConsoleFiles>) {
    this.#load = load;
  }

  async respond(name: string, { method, headers }: Request): Promise<Response> {
    if (method !== "GET" && method !== "HEAD") return methodNotAllowed();
    const files = await (this.#files ??= this.#read());
    if (typeof files === "string") return textError(404, files);
    const file = files.get(name === "" ? PAGE : name);
    if (file === undefined) return notFound();
    const fields = new Headers({
      "content-type": file.type,
      // A file with a hash in its name never changes. index.html is revalidated on every load.
      "cache-control": file.name === PAGE ? "no-cache" : "public, max-age=31536000, immutable",
      etag: file.tag,
      vary: "accept-encoding",
    });
    if (listOf(headers.get("if-none-match")).some((tag) => tag === "*" || tag.endsWith(file.tag))) {
      return new Response(null, { status: 304, headers: fields });
    }
    const isCompressed = accepts(headers.get("accept-encoding"), "gzip", "*");
    const body = isCompressed ? file.gzip : gunzipSync(file.gzip);
    if (isCompressed) fields.set("content-encoding", "gzip");
    fields.set("content-length", String(body.length));
    return new Response(method === "HEAD" ? null : body as Uint8Array<ArrayBuffer>, { headers: fields });
  }

  /** A failure is not cached: a developer may be editing the sources. */
  async #read(): Promise<ReadonlyMap<string, Served> | string> {
    try {
      const files = await this.#load();
      if (typeof files === "string") return files;
      return new Map(files.map((file) => {
        const digest = createHash("sha256").update(file.gzip).digest("base64url");
        return [file.name, { ...file, tag: `"${digest.slice(0, 22)}"` }];
      }));
    } catch (error) {
      this.#files = undefined;
      return `keelson: the console cannot be built: ${(error as Error).message}`;
    }
  }
}
