import { type CallMetrics, Code, type Metadata, type Method, UNCOUNTED } from "../call/mod.ts";
import { fieldKind, type HeaderField, type HeaderList, HeaderTemplate } from "../http2/mod.ts";
import { goQuote, headerText, QUOTED_SIZE_MAX } from "./go_quote.ts";
import { corruptBase64At } from "./status.ts";
import { parseTimeout } from "./timeout.ts";

/** How many distinct content subtypes ("application/grpc+proto") are echoed in responses. Further ones are omitted. */
const GRPC_CONTENT_SUBTYPES_MAX = 16;

const TIMEOUT = fieldKind("grpc-timeout");
const ENCODING = fieldKind("grpc-encoding");
const ACCEPT_ENCODING = fieldKind("grpc-accept-encoding");
const HOST = fieldKind("host");

/** Header fields that gRPC reserves, and that are not metadata. */
const RESERVED = new Set([
  ":method",
  ":scheme",
  ":path",
  "content-type",
  "grpc-message-type",
  "grpc-encoding",
  "grpc-message",
  "grpc-status",
  "grpc-timeout",
  "te",
]);

const BASE_CONTENT_TYPE = "application/grpc";

/**
 * Returns the part after "application/grpc" and its separator, as grpc-go reads it; undefined if the type is not gRPC.
 */
export function contentSubtype(contentType: string | undefined): string | undefined {
  if (contentType === BASE_CONTENT_TYPE) return "";
  if (contentType === undefined || !contentType.startsWith(BASE_CONTENT_TYPE)) return undefined;
  const separator = contentType[BASE_CONTENT_TYPE.length];
  return separator === "+" || separator === ";" ? contentType.slice(BASE_CONTENT_TYPE.length + 1) : undefined;
}

/** Whether a content type is meant for gRPC, but is not one that grpc-go takes: "application/grpcx", or in capitals. */
export function resemblesGrpc(contentType: string | undefined): boolean {
  return contentType !== undefined && /^application\/grpc(?!-web)/i.test(contentType);
}

export class RequestMetadata implements Metadata {
  readonly isFixed: boolean = true;
  attachment: unknown = undefined;
  readonly #fields: readonly HeaderField[];

  constructor(fields: readonly HeaderField[]) {
    this.#fields = fields;
  }

  get(name: string): string | undefined {
    for (const field of this.#fields) if (field.name === name && !RESERVED.has(name)) return field.value;
    return undefined;
  }

  *entries(): Iterable<readonly [name: string, value: string]> {
    for (const field of this.#fields) if (!RESERVED.has(field.name)) yield [field.name, field.value];
  }
}

/** The response to a request that is refused before it reaches a handler. */
export interface Rejection {
  readonly httpStatus: number;
  readonly code: Code;
  readonly message: string;
}

/** The headers of responses, by content subtype: grpc-go echoes whatever the client named. */
const headersBySubtype = new Map<string, { readonly plain: HeaderTemplate; readonly gzip: HeaderTemplate }>();

function headersFor(subtype: string): { readonly plain: HeaderTemplate; readonly gzip: HeaderTemplate } {
  const known = headersBySubtype.get(subtype);
  if (known !== undefined) return known;
  // Templates are never freed, so the number that clients can create is limited.
  if (headersBySubtype.size >= GRPC_CONTENT_SUBTYPES_MAX) return headersFor("");
  const made = { plain: responseHeaders(subtype, false), gzip: responseHeaders(subtype, true) };
  headersBySubtype.set(subtype, made);
  return made;
}

function responseHeaders(subtype: string, isGzip: boolean): HeaderTemplate {
  return new HeaderTemplate([
    [":status", "200"],
    ["content-type", subtype === "" ? BASE_CONTENT_TYPE : `${BASE_CONTENT_TYPE}+${subtype}`],
    ...isGzip ? [["grpc-encoding", "gzip"] as const] : [],
  ]);
}

// Create the default template first, because other subtypes fall back to it once the map is full.
headersFor("");

/** Returns the offset of invalid base64 in a "-bin" field, or -1 if it is valid. The result is cached on the field. */
function corruptAt(field: HeaderField): number {
  return (field.attachment ??= corruptBase64At(field.value)) as number;
}

/**
 * The meaning of a header block for gRPC. Equal blocks share one request, so it holds nothing that belongs to a single
 * call.
 */
export class GrpcRequest {
  readonly path: string;
  readonly metadata: RequestMetadata;
  /** The method; undefined if and only if there is a rejection. */
  readonly method: Method | undefined;
  readonly metrics: CallMetrics;
  readonly rejection: Rejection | undefined;
  /** The timeout from the `grpc-timeout` header, or Infinity if there is none. */
  readonly timeoutMs: number;
  /** Messages with the compressed flag are gzip. */
  readonly isGzip: boolean;
  /** As in grpc-go, a gzip request gets gzip responses, unless the client says that it does not accept them. */
  readonly compressesReplies: boolean;
  readonly responseHeaders: HeaderTemplate;

  constructor(headers: HeaderList, methods: ReadonlyMap<string, Method>, services: ReadonlySet<string>) {
    this.path = headers.path ?? "";
    this.metadata = new RequestMetadata(headers.fields);
    let timeoutField: HeaderField | undefined;
    let encoding = "";
    let acceptedEncodings = "gzip";
    let hostCount = 0;
    let corruptField: HeaderField | undefined;
    for (const field of headers.fields) {
      if (field.kind === TIMEOUT) timeoutField = field;
      else if (field.kind === ENCODING) encoding = field.value;
      else if (field.kind === ACCEPT_ENCODING) acceptedEncodings = field.value;
      else if (field.kind === HOST) hostCount++;
      else if (field.name.endsWith("-bin") && corruptAt(field) >= 0) corruptField = field;
    }
    const timeout = timeoutField === undefined ? Infinity : parseTimeout(timeoutField.value);
    this.timeoutMs = typeof timeout === "number" ? timeout : Infinity;
    this.isGzip = encoding === "gzip";
    this.compressesReplies = this.isGzip && /(?:^|,) *gzip *(?:,|$)/.test(acceptedEncodings);
    const templates = headersFor(contentSubtype(headers.contentType) ?? "");
    this.responseHeaders = this.compressesReplies ? templates.gzip : templates.plain;

    const method = methods.get(this.path);
    this.rejection = whyRefused(headers, { hostCount, timeout, corruptField }) ??
      (method === undefined
        ? reject(200, Code.UNIMPLEMENTED, unknownPath(this.path.slice(0, QUOTED_SIZE_MAX), services))
        : checkEncoding(encoding));
    if (this.rejection === undefined) this.method = method;
    this.metrics = method?.metrics ?? UNCOUNTED;
  }
}

/** The properties of a header block for which a request can be refused. */
interface FoundFields {
  readonly hostCount: number;
  /** The timeout in milliseconds, or an error text if it is malformed. */
  readonly timeout: number | string;
  /** A "-bin" field whose value is not valid base64. */
  readonly corruptField: HeaderField | undefined;
}

/**
 * Returns why a request is refused whatever its method, in the order in which grpc-go checks; undefined if nothing is
 * wrong.
 */
function whyRefused(headers: HeaderList, { hostCount, timeout, corruptField }: FoundFields): Rejection | undefined {
  if (hostCount > 1) {
    return reject(
      400,
      Code.INTERNAL,
      `num values of :authority: ${headers.authority === undefined ? 0 : 1}, num values of host: ${hostCount}, ` +
        "both must only have 1 value as per HTTP/2 spec",
    );
  }
  if (typeof timeout === "string") return reject(400, Code.INTERNAL, `malformed grpc-timeout: ${timeout}`);
  if (corruptField !== undefined) {
    return reject(
      400,
      Code.INTERNAL,
      `malformed binary metadata ${goQuote(corruptField.value)} in header ${goQuote(corruptField.name)}: ` +
        `illegal base64 data at input byte ${corruptAt(corruptField)}`,
    );
  }
  if (headers.method !== "POST") {
    return reject(
      405,
      Code.INTERNAL,
      `Received a HEADERS frame with :method ${goQuote(headers.method ?? "")} which should be POST`,
    );
  }
  return timeout === 0 ? reject(200, Code.DEADLINE_EXCEEDED, "context deadline exceeded") : undefined;
}

function checkEncoding(encoding: string): Rejection | undefined {
  if (encoding === "" || encoding === "identity" || encoding === "gzip") return undefined;
  const text = `grpc: Decompressor is not installed for grpc-encoding ${goQuote(encoding)}`;
  return reject(200, Code.UNIMPLEMENTED, text);
}

function reject(httpStatus: number, code: Code, message: string): Rejection {
  return { httpStatus, code, message };
}

function unknownPath(path: string, services: ReadonlySet<string>): string {
  const slash = path.lastIndexOf("/");
  if (path[0] !== "/" || slash === 0) return `malformed method name: ${goQuote(path)}`;
  const service = path.slice(1, slash);
  if (!services.has(service)) return `unknown service ${headerText(service)}`;
  return `unknown method ${headerText(path.slice(slash + 1))} for service ${service}`;
}
