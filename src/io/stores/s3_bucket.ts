/** Signed requests to one bucket. Each is retried, together with the loading of its credentials. */

import { createHash } from "node:crypto";
import { AwsV4Signer } from "aws4fetch";
import { ObjectsError } from "../objects.ts";
import type { Environment, HttpResponse } from "../outbound/mod.ts";
import { CredentialCache } from "./credential_cache.ts";
import { refused } from "./remote.ts";
import type { Retrier } from "./retrier.ts";
import type { S3Credentials } from "./s3_credential_agents.ts";
import { loadCredentials } from "./s3_credentials.ts";
import { bucketUrl, readS3Settings, REGION_PATTERN, type S3Settings } from "./s3_settings.ts";
import { isTransientStatus, timeLimitsOf, Transport } from "./transport.ts";
import { errorIn, textIn } from "./xml.ts";

/** Codes that come with a 4xx status, although the same request may succeed later. */
const TRANSIENT_CODES = [
  ...["RequestTimeout", "SlowDown", "IncompleteBody", "BadDigest", "XAmzContentSHA256Mismatch"],
  // A concurrent upload of the same key, whose outcome is not known yet.
  ...["ConditionalRequestConflict", "OperationAborted"],
];
const STALE_CREDENTIAL_CODES = ["ExpiredToken", "InvalidToken", "TokenRefreshRequired", "InvalidAccessKeyId"];
/** The error codes with which MinIO and Ceph report a lack of space. */
const FULL_CODES = ["XMinioStorageFull", "XMinioAdminBucketQuotaExceeded", "QuotaExceeded"];

export interface S3Request {
  readonly method: "GET" | "PUT" | "DELETE";
  /** The object's key, or "" for a request to the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** Statuses besides 2xx that are results rather than errors. 404 means that the key is missing, never the bucket. */
  readonly expected?: readonly number[];
}

export class S3Bucket {
  readonly #name: string;
  readonly #settings: S3Settings;
  readonly #retrier: Retrier;
  readonly #transport: Transport;
  readonly #credentials: CredentialCache<S3Credentials>;
  #region: string;

  private constructor(name: string, settings: S3Settings, environment: Environment, retrier: Retrier) {
    this.#name = name;
    this.#settings = settings;
    this.#retrier = retrier;
    this.#region = settings.region ?? "us-east-1";
    this.#transport = new Transport(environment, "AWS_CA_BUNDLE", settings.profile.ca_bundle);
    this.#credentials = new CredentialCache(() => loadCredentials(environment, settings, this.#transport));
  }

  /**
   * Reads the S3 settings and creates a client for the bucket, without sending a request. Rejects with ObjectsError.
   */
  static async open(name: string, environment: Environment, retrier: Retrier): Promise<S3Bucket> {
    return new S3Bucket(name, await readS3Settings(environment), environment, retrier);
  }

  /**
   * Sends a request, and returns its response as parsed by `read`. A transient ObjectsError (kind "away") causes a
   * retry, even if `read` throws it.
   */
  request<T>(request: S3Request, read: (response: HttpResponse) => T): Promise<T> {
    return this.#retrier.run(async () => read(await this.#attempt(request)));
  }

  async #attempt(request: S3Request): Promise<HttpResponse> {
    const region = this.#region;
    let response = await this.#send(request);
    if (this.#correct(response, region)) response = await this.#send(request);
    const { status } = response;
    if (status >= 200 && status < 300) return response;
    const code = errorField(response, "Code");
    const message = errorField(response, "Message");
    if (code === "NoSuchBucket") {
      const host = new URL(this.#url(request)).host;
      throw refused(`bucket "${this.#name}" does not exist at ${host}: create it, or check its name`);
    }
    // A 404 page without an S3 error code comes from another web server, and does not prove that the key is missing.
    const isForeignPage = status === 404 && code === "" && response.body.length > 0;
    if (request.expected?.includes(status) && !isForeignPage) return response;
    const action = request.key === "" ? "listing" : `${request.method} ${request.key}`;
    const reason = isForeignPage ? "404 from a server that is not an S3 endpoint" : `${status} ${code} ${message}`;
    const hint = code === "AccessDenied" ? this.#denialHint(request) : "";
    throw new ObjectsError(faultOf(status, code), `${action} failed: ${reason.trim()}${hint}`);
  }

  /** Names a cause of AccessDenied that the store's own message does not suggest; empty if there is none. */
  #denialHint({ method, key }: S3Request): string {
    if (method === "GET" && key !== "") {
      return "; a missing object also gives 403 unless the credentials may list the whole bucket: " +
        "allow s3:GetObject, and s3:ListBucket without a prefix condition";
    }
    const mayNeedEncryption = method === "PUT" && Object.keys(this.#settings.encryptionHeaders).length === 0;
    return mayNeedEncryption ? "; if the bucket's policy demands encryption, set AWS_S3_SERVER_SIDE_ENCRYPTION" : "";
  }

  /** Adopts the bucket's real region, or drops stale credentials. True if the request is worth sending again. */
  #correct(response: HttpResponse, usedRegion: string): boolean {
    if (![301, 307, 400, 403].includes(response.status)) return false;
    const region = String(response.headers["x-amz-bucket-region"] ?? errorField(response, "Region"));
    if (REGION_PATTERN.test(region) && region !== usedRegion) {
      this.#region = region;
      return true;
    }
    if (!STALE_CREDENTIAL_CODES.includes(errorField(response, "Code"))) return false;
    this.#credentials.invalidate();
    return true;
  }

  async #send(request: S3Request): Promise<HttpResponse> {
    const { method, body } = request;
    const { accessKeyId, secretAccessKey, sessionToken } = await this.#credentials.get();
    const url = new URL(this.#url(request));
    const headers = {
      ...request.headers,
      ...(method === "PUT" && this.#settings.encryptionHeaders),
      "x-amz-content-sha256": createHash("sha256").update(body ?? "").digest("hex"),
      // Object Lock requires a checksum. Unlike x-amz-checksum-*, every store understands this one.
      ...(body && { "content-md5": createHash("md5").update(body).digest("base64") }),
    };
    const signer = { accessKeyId, secretAccessKey, sessionToken, service: "s3", region: this.#region };
    let signed: Record<string, string>;
    try {
      signed = Object.fromEntries(
        (await new AwsV4Signer({ ...signer, method, url: url.href, headers }).sign()).headers,
      );
    } catch {
      // The runtime's message would quote the header, and with it the session token.
      throw refused("the credentials for S3 contain characters that are not allowed in HTTP");
    }
    return await this.#transport.send(url, { method, headers: signed, body, ...timeLimitsOf(body) });
  }

  #url({ key, query = {} }: S3Request): string {
    const search = Object.entries(query).map(([name, value]) => `${name}=${uriEncoded(value)}`).join("&");
    const url = bucketUrl(this.#name, this.#region, this.#settings) + key.split("/").map(uriEncoded).join("/") +
      (search && `?${search}`);
    if (URL.canParse(url)) return url;
    throw refused(`bucket "${this.#name}" and the endpoint form no host name: use path-style URLs`);
  }
}

function errorField({ body }: HttpResponse, name: string): string {
  return textIn(errorIn(body), name);
}

function faultOf(status: number, code: string): ObjectsError["kind"] {
  if (status === 507 || FULL_CODES.includes(code)) return "full";
  const isConflict = status === 409 && code === "";
  return isTransientStatus(status) || isConflict || TRANSIENT_CODES.includes(code) ? "away" : "refused";
}

/** Encoded as Signature Version 4 requires, so that what is sent equals what is signed. */
function uriEncoded(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}
