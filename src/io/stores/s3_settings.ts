/**
 * Where a bucket is and how it is addressed, from AWS's environment variables and, failing those, the active profile.
 */

import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { attempt } from "../../base/errors/attempt.ts";
import type { Environment } from "../outbound/mod.ts";
import { refused } from "./remote.ts";

export interface S3Settings {
  /** The region, or undefined if none is configured. */
  readonly region: string | undefined;
  /** A custom endpoint, or undefined for Amazon S3. */
  readonly endpoint: URL | undefined;
  readonly addressingStyle: "auto" | "path" | "virtual";
  /** Whether to use Amazon's FIPS endpoints, and its dual-stack (IPv4 and IPv6) endpoints. */
  readonly usesFips: boolean;
  readonly usesDualStack: boolean;
  /**
   * The name of the profile to take credentials from. It is also set if the user named a missing profile, so that
   * loading reports the error.
   */
  readonly credentialProfile: string | undefined;
  /** The settings of the active profile; empty if there is none. */
  readonly profile: Profile;
  /** The headers that request server-side encryption of an upload. */
  readonly encryptionHeaders: Readonly<Record<string, string>>;
}

export type Profile = Readonly<Record<string, string | undefined>>;

export const REGION_PATTERN = /^[\w-]+$/;
/** A profile with one of these says how to obtain credentials. */
const CREDENTIAL_KEYS = ["aws_access_key_id", "role_arn", "credential_process", "sso_account_id", "login_session"];
const ENCRYPTION_KINDS = ["AES256", "aws:kms", "aws:kms:dsse"];

/**
 * Reads the S3 settings from environment variables and the active AWS profile. An empty variable counts as unset,
 * because templates and manifests produce those. Rejects with ObjectsError.
 */
export async function readS3Settings(env: Environment): Promise<S3Settings> {
  const profileName = env.AWS_PROFILE || env.AWS_DEFAULT_PROFILE || undefined;
  const profile = await readProfile(profileName ?? "default", env);
  const region = env.AWS_REGION || env.AWS_DEFAULT_REGION || profile.region;
  const endpoint = env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL || profile["s3.endpoint_url"] ||
    profile.endpoint_url;
  const addressingStyle = env.AWS_S3_ADDRESSING_STYLE || profile["s3.addressing_style"] || "auto";
  if (region !== undefined && !REGION_PATTERN.test(region)) throw refused(`invalid AWS region "${region}"`);
  if (addressingStyle !== "auto" && addressingStyle !== "path" && addressingStyle !== "virtual") {
    throw refused(`invalid S3 addressing style "${addressingStyle}": use auto, path or virtual`);
  }
  const [usesFips, usesDualStack] = ["AWS_USE_FIPS_ENDPOINT", "AWS_USE_DUALSTACK_ENDPOINT"].map((name) => {
    const value = (env[name] || profile[name.slice("AWS_".length).toLowerCase()] || "false").toLowerCase();
    if (value !== "true" && value !== "false") throw refused(`invalid ${name} "${value}": use true or false`);
    if (value === "true" && endpoint !== undefined) {
      throw refused(`${name} selects an endpoint of Amazon's, but another endpoint is configured: set ${name}=false`);
    }
    return value === "true";
  });
  if (usesFips && region?.startsWith("cn-")) throw refused(`AWS_USE_FIPS_ENDPOINT: ${region} has no FIPS endpoint`);
  const hasCredentials = CREDENTIAL_KEYS.some((key) => key in profile);
  const isMissing = Object.keys(profile).length === 0;
  return {
    region,
    endpoint: endpoint === undefined ? undefined : parseEndpoint(endpoint),
    addressingStyle,
    usesFips,
    usesDualStack,
    credentialProfile: hasCredentials ? profileName ?? "default" : isMissing ? profileName : undefined,
    profile,
    encryptionHeaders: readEncryption(env),
  };
}

function readEncryption(env: Environment): Record<string, string> {
  const keyId = env.AWS_S3_SSE_KMS_KEY_ID;
  const kind = env.AWS_S3_SERVER_SIDE_ENCRYPTION || (keyId && "aws:kms");
  if (!kind) return {};
  if (!ENCRYPTION_KINDS.includes(kind)) {
    throw refused(`invalid AWS_S3_SERVER_SIDE_ENCRYPTION "${kind}": use ${ENCRYPTION_KINDS.join(", ")}`);
  }
  if (keyId && (kind === "AES256" || !/^[!-~]+$/.test(keyId))) {
    throw refused("AWS_S3_SSE_KMS_KEY_ID must be the ID, alias or ARN of a KMS key, and excludes AES256");
  }
  return {
    "x-amz-server-side-encryption": kind,
    ...(keyId && { "x-amz-server-side-encryption-aws-kms-key-id": keyId }),
  };
}

/** The URL to which object keys are appended. */
export function bucketUrl(
  bucket: string,
  region: string,
  { endpoint, addressingStyle, usesFips, usesDualStack }: S3Settings,
): string {
  const service = `s3${usesFips ? "-fips" : ""}${usesDualStack ? ".dualstack" : ""}`;
  const { protocol, host, pathname } = endpoint ?? new URL(`https://${service}.${region}.${partitionDomain(region)}`);
  const path = pathname.replace(/(?<!\/)\/*$/, "/");
  // Amazon's wildcard certificate does not cover a name with dots, and other stores rarely have wildcard DNS.
  const isVirtual = addressingStyle === "auto"
    ? endpoint === undefined && /^[a-z0-9-]{3,63}$/.test(bucket)
    : addressingStyle === "virtual";
  return isVirtual ? `${protocol}//${bucket}.${host}${path}` : `${protocol}//${host}${path}${bucket}/`;
}

/** The paths of the two files that define profiles, under the names that AWS's library uses. */
export function profileFiles(env: Environment): { filepath: string; configFilepath: string } {
  const folder = join(env.HOME || homeOfUser(), ".aws");
  return {
    filepath: env.AWS_SHARED_CREDENTIALS_FILE || join(folder, "credentials"),
    configFilepath: env.AWS_CONFIG_FILE || join(folder, "config"),
  };
}

/** Returns the user's home directory, or "/" if it is unknown. A container's user may have no entry in /etc/passwd. */
function homeOfUser(): string {
  return attempt(() => homedir()) ?? "/";
}

function partitionDomain(region: string): string {
  if (region.startsWith("cn-")) return "amazonaws.com.cn";
  return region.startsWith("eusc-") ? "amazonaws.eu" : "amazonaws.com";
}

/** Returns a profile's settings, which are empty if it does not exist. */
export async function readProfile(name: string, env: Environment): Promise<Profile> {
  const files = profileFiles(env);
  // Most servers have no such files, and need not load the parser.
  if (!Object.values(files).some((path) => path.startsWith("~/") || existsSync(path))) return {};
  const { loadSharedConfigFiles } = await import("@smithy/core/config");
  const { configFile, credentialsFile } = await loadSharedConfigFiles({ ...files, ignoreCache: true });
  const profile = { ...configFile[name], ...credentialsFile[name] };
  return { ...configFile[`services.${profile.services}`], ...profile };
}

function parseEndpoint(text: string): URL {
  const url = URL.parse(text);
  if (url !== null && /^https?:$/.test(url.protocol)) return url;
  throw refused(`the S3 endpoint "${text}" must start with https:// or http://`);
}
