/**
 * Credentials for S3. The first source that is configured is used, in the order of AWS's SDK for Go: keys in the
 * environment, a web identity token, a profile, the container's endpoint, the EC2 instance role. A source that fails is
 * an error: falling through to the next would act under another identity.
 *
 * AWS's library implements STS, SSO and `credential_process`, and is loaded on demand. Its `fromNodeProviderChain` cannot
 * give what docs/object-stores.md promises:
 * - It prefers a profile to keys in the environment and to a web identity token.
 * - It falls through to the instance role if the profile is misspelled.
 * - Its providers for containers and instances, which its profiles also call, bypass a custom HTTP client, and so
 *   AWS_CA_BUNDLE and the proxy rules. See also s3_credential_agents.ts.
 *
 * So the chain is ours. Every request goes through the store's Transport, once: S3Bucket does the retrying.
 *
 * STS, SSO and the metadata service take their endpoints from AWS_ENDPOINT_URL_STS, AWS_ENDPOINT_URL_SSO,
 * AWS_ENDPOINT_URL_SSO_OIDC and AWS_EC2_METADATA_SERVICE_ENDPOINT, as in AWS's SDKs.
 */

import { ObjectsError } from "../objects.ts";
import type { Environment } from "../outbound/mod.ts";
import { refused } from "./remote.ts";
import { fromContainer, fromInstance, type S3Credentials } from "./s3_credential_agents.ts";
import { profileFiles, readProfile, type S3Settings } from "./s3_settings.ts";
import { CREDENTIALS_MS_MAX, isTransientStatus, NeverReached, type Transport } from "./transport.ts";
import { errorIn, textIn } from "./xml.ts";

const NO_CREDENTIALS = "no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE, " +
  "or give the pod, container or EC2 instance a role";
const SESSION_NAME = "keelson-backup";
/**
 * A logger that discards the output of AWS's library, which would otherwise write plain text into the JSON server log.
 * The library's errors reach the caller anyway.
 */
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };
/** Failures that STS reports with status 400, although they may be transient. */
const TRANSIENT_CODE = /^(?:Throttling|RequestLimitExceeded|IDPCommunicationError)/;

type Library = typeof import("@aws-sdk/credential-providers");

/** A request as AWS's library passes it to a handler. */
interface LibraryRequest {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  readonly path: string;
  readonly query?: Record<string, string>;
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body?: string | Uint8Array;
}

/** Loads S3 credentials from the first source that is configured. Rejects with ObjectsError. */
export function loadCredentials(env: Environment, settings: S3Settings, transport: Transport): Promise<S3Credentials> {
  return new Sources(env, settings, transport).load();
}

class Sources {
  readonly #env: Environment;
  readonly #settings: S3Settings;
  readonly #transport: Transport;
  /**
   * Why the library's last request failed, if the failure may be transient. It is recorded here because the library's
   * own error hides the cause.
   */
  #outage: ObjectsError | undefined;

  constructor(env: Environment, settings: S3Settings, transport: Transport) {
    this.#env = env;
    this.#settings = settings;
    this.#transport = transport;
  }

  async load(): Promise<S3Credentials> {
    const env = this.#env;
    const profile = this.#settings.credentialProfile;
    const keys = this.#fromVariables();
    if (keys !== undefined) return keys;
    if (env.AWS_WEB_IDENTITY_TOKEN_FILE && env.AWS_ROLE_ARN) {
      const loading = this.#fromToken(env.AWS_WEB_IDENTITY_TOKEN_FILE, env.AWS_ROLE_ARN, env.AWS_ROLE_SESSION_NAME);
      return await this.#named("the web identity token", loading);
    }
    if (profile !== undefined) return await this.#named(`profile "${profile}"`, this.#fromProfile(profile, []));
    if (env.AWS_CONTAINER_CREDENTIALS_FULL_URI || env.AWS_CONTAINER_CREDENTIALS_RELATIVE_URI) {
      return await this.#named("the container's endpoint", fromContainer(env, this.#transport));
    }
    try {
      return await fromInstance(env, this.#settings.profile, this.#transport);
    } catch (cause) {
      // A metadata service that was never reached is not retried, since there is none outside EC2.
      const isOutage = cause instanceof ObjectsError && cause.kind === "away" && !(cause instanceof NeverReached);
      if (isOutage) return await this.#named("the instance role", Promise.reject(cause));
      throw refused(`${NO_CREDENTIALS} (instance metadata: ${(cause as Error).message})`, { cause });
    }
  }

  async #named(source: string, loading: Promise<S3Credentials>): Promise<S3Credentials> {
    try {
      return await loading;
    } catch (error) {
      const cause = this.#outage ?? error as Error;
      const { name, message } = cause;
      const reason = /^(?:CredentialsProvider|Objects)?Error$/.test(name) ? message : `${name}: ${message}`;
      const kind = cause instanceof ObjectsError ? cause.kind : "refused";
      const text = `no credentials for S3 from ${source}: ${reason}`;
      throw new (cause instanceof NeverReached ? NeverReached : ObjectsError)(kind, text, { cause });
    }
  }

  #fromVariables(): S3Credentials | undefined {
    const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token } = this.#env;
    return id && secret
      ? { accessKeyId: id, secretAccessKey: secret, ...(token && { sessionToken: token }) }
      : undefined;
  }

  async #fromToken(file: string, roleArn: string, sessionName: string | undefined): Promise<S3Credentials> {
    const options = { webIdentityTokenFile: file, roleArn, roleSessionName: sessionName || SESSION_NAME };
    return await (await library()).fromTokenFile({ ...options, logger: SILENT, clientConfig: this.#sts })();
  }

  /**
   * Loads the credentials of the AWS profile `name`. `dependents` is the chain of profiles whose `source_profile`
   * settings have led to this one.
   */
  async #fromProfile(name: string, dependents: readonly string[]): Promise<S3Credentials> {
    const profile = await readProfile(name, this.#env);
    const { role_arn: role, source_profile: sourceProfile, credential_source: source } = profile;
    const { aws_access_key_id: accessKeyId, aws_secret_access_key: secretAccessKey, aws_session_token: token } =
      profile;
    if (dependents.length > 0 && accessKeyId && secretAccessKey) {
      return { accessKeyId, secretAccessKey, sessionToken: token };
    }
    if (dependents.includes(name)) throw new Error(`source_profile forms a cycle: ${[...dependents, name].join(", ")}`);
    if (dependents.length > 0 && source && !role) return await this.#fromNamedSource(source);
    if (role && profile.web_identity_token_file && !sourceProfile && !source) {
      return await this.#fromToken(profile.web_identity_token_file, role, profile.role_session_name);
    }
    const { fromIni, fromTemporaryCredentials } = await library();
    if (!role || !sourceProfile === !source) {
      const options = { ...profileFiles(this.#env), profile: name, ignoreCache: true, logger: SILENT };
      return await fromIni({ ...options, clientConfig: this.#client })();
    }
    if (profile.mfa_serial) throw new Error("mfa_serial needs a person to type a code");
    return await fromTemporaryCredentials({
      masterCredentials: sourceProfile
        ? await this.#fromProfile(sourceProfile, [...dependents, name])
        : await this.#fromNamedSource(source!),
      params: {
        RoleArn: role,
        RoleSessionName: profile.role_session_name || SESSION_NAME,
        ExternalId: profile.external_id,
        DurationSeconds: Number(profile.duration_seconds || 3600),
      },
      logger: SILENT,
      clientConfig: this.#sts,
    })();
  }

  async #fromNamedSource(source: string): Promise<S3Credentials> {
    if (source === "EcsContainer") return await fromContainer(this.#env, this.#transport);
    if (source === "Ec2InstanceMetadata") return await fromInstance(this.#env, this.#settings.profile, this.#transport);
    const keys = source === "Environment" ? this.#fromVariables() : undefined;
    if (keys === undefined) throw new Error(`credential_source ${source} provides no credentials`);
    return keys;
  }

  /** The configuration for the STS and SSO clients of AWS's library. */
  get #client() {
    return {
      // Ignore AWS_ENDPOINT_URL. It names the object store, which would otherwise receive tokens meant for STS or SSO.
      ignoreConfiguredEndpointUrls: true,
      useFipsEndpoint: this.#settings.usesFips,
      useDualstackEndpoint: this.#settings.usesDualStack,
      maxAttempts: 1,
      requestHandler: { handle: (request: LibraryRequest) => this.#handle(request) },
    };
  }

  get #sts() {
    const endpoint = this.#endpointOf("sts");
    return { ...this.#client, region: this.#settings.region ?? "us-east-1", ...(endpoint && { endpoint }) };
  }

  #endpointOf(service: string): string | undefined {
    const { AWS_ENDPOINT_URL_STS, AWS_ENDPOINT_URL_SSO, AWS_ENDPOINT_URL_SSO_OIDC } = this.#env;
    const variable =
      { sts: AWS_ENDPOINT_URL_STS, sso: AWS_ENDPOINT_URL_SSO, sso_oidc: AWS_ENDPOINT_URL_SSO_OIDC }[service];
    return variable || this.#settings.profile[`${service}.endpoint_url`];
  }

  async #handle({ protocol, hostname, port, path, query, method, headers, body }: LibraryRequest) {
    // The library's SSO and SSO OIDC clients share one configuration, so their custom endpoints are applied here, per
    // request. They sign no request, so changing the host is safe.
    const service = hostname.startsWith("portal.sso") ? "sso" : hostname.startsWith("oidc") ? "sso_oidc" : "";
    const origin = this.#endpointOf(service) ?? `${protocol}//${hostname}${port === undefined ? "" : `:${port}`}`;
    const url = new URL(origin.replace(/\/$/, "") + path);
    url.search = String(new URLSearchParams(query));
    const data = typeof body === "string" ? Buffer.from(body) : body;
    this.#outage = undefined;
    try {
      const request = { method, headers: { ...headers, host: url.host }, body: data, timeoutMs: CREDENTIALS_MS_MAX };
      const { status, ...response } = await this.#transport.sendSecret(url, request);
      const isTransient = isTransientStatus(status) ||
        (status === 400 && TRANSIENT_CODE.test(textIn(errorIn(response.body), "Code")));
      if (isTransient) throw new ObjectsError("away", `${url.host} is unavailable or throttling (status ${status})`);
      return { response: { statusCode: status, ...response } };
    } catch (error) {
      if (error instanceof ObjectsError && error.kind === "away") this.#outage = error;
      throw error;
    }
  }
}

function library(): Promise<Library> {
  return import("@aws-sdk/credential-providers");
}
