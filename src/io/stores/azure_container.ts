/**
 * Single requests to one container. Microsoft's library builds, signs and parses them, but neither sends nor retries
 * them: they go through the Transport, so that CAs, proxies and time limits are the same as for S3.
 */

import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import {
  AnonymousCredential,
  ContainerClient,
  type HttpOperationResponse,
  type StoragePipelineOptions,
  StorageSharedKeyCredential,
  type WebResource,
} from "@azure/storage-blob";
import { ObjectsError } from "../objects.ts";
import type { Environment, HttpResponse } from "../outbound/mod.ts";
import type { AzureToken } from "./azure_identity.ts";
import { CredentialCache } from "./credential_cache.ts";
import { incomplete, type ListingPage, refused } from "./remote.ts";
import { isTransientStatus, timeLimitsOf, Transport, UNUSED_PROXY } from "./transport.ts";
import { childrenOf, errorIn, textIn, wholePage } from "./xml.ts";

export interface ListingQuery {
  readonly prefix: string;
  readonly delimiter?: string;
  /** The first key that is wanted. A server may ignore it. */
  readonly startFrom?: string;
}

/**
 * Azure's error codes for an upload to an existing blob. The last three come from immutability policies, and from a SAS
 * token that may only create.
 */
const EXISTS_CODES = [
  "BlobAlreadyExists",
  "ConditionNotMet",
  "BlobImmutableDueToPolicy",
  "BlobImmutableDueToLegalHold",
  "UnauthorizedBlobOverwrite",
];

/** A response with an error status. `code` is Azure's, or "" if the server is no Blob service. */
class StatusError extends ObjectsError {
  code = "";
}

export class AzureContainer {
  readonly #name: string;
  readonly #transport: Transport;
  readonly #client: ContainerClient;
  /** This is undefined if an account key or a SAS token authorizes the requests. */
  readonly #tokens: CredentialCache<AzureToken> | undefined;

  /**
   * Configures a client for the container `name` from environment variables, without sending a request. An empty
   * variable counts as unset. Throws ObjectsError if the configuration is invalid.
   */
  constructor(name: string, env: Environment) {
    this.#name = name;
    this.#transport = new Transport(env, "AZURE_CA_BUNDLE");
    const httpClient = { sendRequest: (request: WebResource) => this.#send(request) };
    this.#client = openClient(name, env, { httpClient, proxyOptions: UNUSED_PROXY, retryOptions: { maxTries: 1 } });
    if (env.AZURE_STORAGE_CONNECTION_STRING || env.AZURE_STORAGE_KEY || env.AZURE_STORAGE_SAS_TOKEN) return;
    if (!this.#client.url.startsWith("https:")) throw refused("an Azure identity needs an https:// endpoint");
    this.#tokens = new CredentialCache(async () =>
      (await import("./azure_identity.ts")).loadToken(env, this.#transport)
    );
  }

  create(key: string, data: Uint8Array): Promise<boolean> {
    return attempt(`PUT ${key}`, EXISTS_CODES, () => false, async () => {
      await this.#upload(key, data, { ifNoneMatch: "*" });
      return true;
    });
  }

  replace(key: string, data: Uint8Array): Promise<void> {
    return attempt(`PUT ${key}`, [], () => {}, () => this.#upload(key, data, {}));
  }

  async #upload(key: string, data: Uint8Array, conditions: { readonly ifNoneMatch?: string }): Promise<void> {
    const options = { conditions, transactionalContentMD5: createHash("md5").update(data).digest() };
    await this.#client.getBlockBlobClient(key).upload(data, data.length, options);
  }

  read(key: string, sizeMax?: number): Promise<Uint8Array | undefined> {
    // Azure responds with InvalidRange to a range request for an empty blob.
    const onCode = (code: string) => code === "InvalidRange" ? new Uint8Array() : undefined;
    return attempt(`GET ${key}`, ["BlobNotFound", "InvalidRange"], onCode, async () => {
      const count = sizeMax === undefined ? undefined : Math.max(1, sizeMax);
      const { readableStreamBody } = await this.#client.getBlobClient(key).download(0, count, { maxRetryRequests: 0 });
      const data = await buffer(readableStreamBody!);
      return new Uint8Array(data.buffer, data.byteOffset, data.length).subarray(0, sizeMax);
    });
  }

  list({ prefix, delimiter, startFrom }: ListingQuery, marker: string | undefined): Promise<ListingPage> {
    return attempt("listing", [], () => undefined as never, async () => {
      const options = { prefix, startFrom };
      const from = { continuationToken: marker };
      const pages = delimiter === undefined
        ? this.#client.listBlobsFlat(options).byPage(from)
        : this.#client.listBlobsByHierarchy(delimiter, options).byPage(from);
      const { segment, continuationToken } = (await pages.next()).value as {
        segment: {
          blobItems: { name: string; properties: { contentLength?: number; ResourceType?: string } }[];
          blobPrefixes?: { name: string }[];
        };
        continuationToken?: string;
      };
      // An account with a hierarchical namespace lists its directories too.
      const objects = segment.blobItems.filter(({ properties }) => properties.ResourceType !== "directory")
        .map(({ name, properties }) => ({ name, size: properties.contentLength! }));
      const commonPrefixes = (segment.blobPrefixes ?? []).map(({ name }) => name);
      if (!objects.every(({ size }) => size >= 0)) throw incomplete("an entry has no size");
      const foreign = [...objects.map(({ name }) => name), ...commonPrefixes].find((key) => !key.startsWith(prefix));
      if (foreign !== undefined) throw incomplete(`the key ${JSON.stringify(foreign)} is outside the requested prefix`);
      return { objects, commonPrefixes, nextToken: continuationToken || undefined };
    });
  }

  remove(key: string): Promise<void> {
    return attempt(`DELETE ${key}`, ["BlobNotFound"], () => {}, async () => {
      await this.#client.getBlobClient(key).delete({ deleteSnapshots: "include" });
    });
  }

  async #send(request: WebResource): Promise<HttpOperationResponse> {
    const url = new URL(request.url);
    const body: Uint8Array | undefined = request.body;
    const send = async (): Promise<HttpResponse> => {
      const bearer = this.#tokens && { authorization: `Bearer ${(await this.#tokens.get()).token}` };
      const headers = { ...request.headers.toJson(), ...bearer };
      const sent = { method: request.method, headers, body, ...timeLimitsOf(body) };
      return await (url.searchParams.has("sig")
        ? this.#transport.sendSecret(url, sent)
        : this.#transport.send(url, sent));
    };
    let response = await send();
    if (response.status === 401 && this.#tokens !== undefined) {
      this.#tokens.invalidate();
      response = await send();
    }
    const { status } = response;
    if (status >= 300) throw this.#errorOf(response, url);
    const headers = request.headers.clone();
    for (const name of headers.headerNames()) headers.remove(name);
    for (const [name, value] of Object.entries(response.headers)) headers.set(name, String(value));
    if (url.searchParams.get("comp") === "list") {
      return { request, status, headers, bodyAsText: wholeListing(response) };
    }
    if (!headers.contains("x-ms-request-id")) throw refused(`${url.host} is not an Azure Blob endpoint`);
    return { request, status, headers, readableStreamBody: Readable.from([response.body], { objectMode: false }) };
  }

  #errorOf({ status, headers, body }: HttpResponse, { host }: URL): ObjectsError {
    const error = errorIn(body);
    const code = String(headers["x-ms-error-code"] ?? textIn(error, "Code"));
    if (code === "ContainerNotFound") {
      return refused(`container "${this.#name}" does not exist at ${host}: create it, or check its name`);
    }
    const hint = code === "AuthorizationPermissionMismatch"
      ? "; an identity needs the role Storage Blob Data Contributor, and a SAS token the permissions rcwdl"
      : status === 404 && code === ""
      ? `; ${host} is not an Azure Blob endpoint`
      : "";
    // Only the first line is kept, since the others hold the request's ID and time. `AuthenticationErrorDetail` is
    // preferred to `Message`, which wrongly blames a header when a token has expired.
    const [message] = (textIn(error, "AuthenticationErrorDetail") || textIn(error, "Message")).split("\n");
    const kind = isTransientStatus(status) || code === "Md5Mismatch" ? "away" : "refused";
    return Object.assign(new StatusError(kind, `${status} ${code} ${message}`.trim() + hint), { code });
  }
}

function openClient(name: string, env: Environment, options: StoragePipelineOptions): ContainerClient {
  const { AZURE_STORAGE_CONNECTION_STRING: connection, AZURE_STORAGE_ACCOUNT: account = "" } = env;
  const { AZURE_STORAGE_KEY: key, AZURE_STORAGE_SAS_TOKEN: sas, AZURE_STORAGE_SERVICE_ENDPOINT: endpoint } = env;
  if (connection) {
    // Unlike Azure's other tools, the library has no defaults for these. It uses the first value of each name, so the
    // user's values win.
    const defaults = ";DefaultEndpointsProtocol=https;EndpointSuffix=core.windows.net";
    try {
      const client = new ContainerClient(connection.trim() + defaults, name, options);
      if (/^https?:/.test(client.url)) return client;
    } catch {
      // The library's error is discarded, because its message may quote the secret.
    }
    throw refused(
      "AZURE_STORAGE_CONNECTION_STRING needs AccountName and AccountKey, or BlobEndpoint and SharedAccessSignature",
    );
  }
  if (!account && (key || !endpoint)) {
    throw refused("no Azure storage account: set AZURE_STORAGE_ACCOUNT or AZURE_STORAGE_CONNECTION_STRING");
  }
  if (account && !/^[a-z0-9]{3,24}$/.test(account)) {
    throw refused("AZURE_STORAGE_ACCOUNT must be the account's name: 3 to 24 lower-case letters and digits");
  }
  const url = URL.parse(endpoint || `https://${account}.blob.core.windows.net`);
  if (url === null || !/^https?:$/.test(url.protocol) || url.search !== "") {
    throw refused("AZURE_STORAGE_SERVICE_ENDPOINT must start with https:// or http://, and have no query");
  }
  url.pathname = url.pathname.replace(/(?<!\/)\/*$/, `/${name}`);
  if (key) return new ContainerClient(url.href, new StorageSharedKeyCredential(account, key), options);
  url.search = sas?.trim() ?? "";
  if (sas && !url.searchParams.has("sig")) throw refused("AZURE_STORAGE_SAS_TOKEN has no signature (sig=)");
  return new ContainerClient(url.href, new AnonymousCredential(), options);
}

/**
 * Runs a call of the library. For an error with one of `codes` it returns the result of `onCode`. Any other error
 * becomes an ObjectsError.
 */
async function attempt<T>(
  action: string,
  codes: readonly string[],
  onCode: (code: string) => T,
  call: () => Promise<T>,
): Promise<T> {
  try {
    return await call();
  } catch (error) {
    if (error instanceof StatusError) {
      if (codes.includes(error.code)) return onCode(error.code);
      throw new ObjectsError(error.kind, `${action} failed: ${error.message}`);
    }
    if (error instanceof ObjectsError) throw error;
    // No `cause` is attached, because the library's errors hold the request, and with it the credentials.
    throw refused(`${action} failed: ${(error as Error).message?.split("\n")[0]}`);
  }
}

/**
 * Throws unless the body is a complete listing. The library would take a truncated or foreign one for the last page.
 */
function wholeListing({ body }: HttpResponse): string {
  const xml = new TextDecoder().decode(body);
  const page = wholePage(xml, "EnumerationResults", "an Azure Blob endpoint");
  if (childrenOf(page, "NextMarker").length === 0) throw incomplete("the response has no NextMarker");
  return xml;
}
