/**
 * Credentials from the agent of a container (ECS, EKS Pod Identity) or from the metadata service of an EC2 instance.
 *
 * AWS's `fromInstanceMetadata` would leak them: with NODE_USE_ENV_PROXY it fetches them through HTTP_PROXY in plain
 * text, and its error for a garbled response quotes the secret. It also ignores AWS_EC2_METADATA_DISABLED.
 */

import { readFile } from "node:fs/promises";
import { ObjectsError } from "../objects.ts";
import type { Environment, HttpResponse } from "../outbound/mod.ts";
import type { Profile } from "./s3_settings.ts";
import { CREDENTIALS_MS_MAX, isTransientStatus, type Transport } from "./transport.ts";

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly expiration?: Date;
}

/**
 * The timeout of a request to EC2's metadata service. It is short, because a machine outside EC2 learns only by this
 * timeout that it has no instance role.
 */
const METADATA_REQUEST_MS_MAX = 1000;

const CONTAINER_AGENT = "http://169.254.170.2";
const METADATA_SERVICE = { ipv4: "http://169.254.169.254", ipv6: "http://[fd00:ec2::254]" };
const ROLES = "/latest/meta-data/iam/security-credentials/";

export async function fromContainer(env: Environment, transport: Transport): Promise<S3Credentials> {
  const { AWS_CONTAINER_CREDENTIALS_FULL_URI: full, AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: relative } = env;
  if (!full && !relative) throw new Error("AWS_CONTAINER_CREDENTIALS_FULL_URI is not set");
  const file = env.AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE;
  const token = (file ? await readFile(file, "utf8") : env.AWS_CONTAINER_AUTHORIZATION_TOKEN)?.trim();
  const request = { method: "GET", headers: { ...(token && { authorization: token }) }, timeoutMs: CREDENTIALS_MS_MAX };
  return credentialsIn(textOf(await transport.sendSecret(new URL(full || CONTAINER_AGENT + relative), request)));
}

/**
 * Loads the EC2 instance role's credentials with IMDSv2. It falls back to IMDSv1 if no session token arrives, as when
 * the caller is beyond the metadata service's hop limit.
 */
export async function fromInstance(env: Environment, profile: Profile, transport: Transport): Promise<S3Credentials> {
  const isOn = (value: string | undefined): boolean => value?.toLowerCase() === "true";
  if ([env, process.env].some((each) => isOn(each.AWS_EC2_METADATA_DISABLED))) {
    throw new Error("AWS_EC2_METADATA_DISABLED is set");
  }
  const mode = env.AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE || profile.ec2_metadata_service_endpoint_mode;
  const endpoint = env.AWS_EC2_METADATA_SERVICE_ENDPOINT || profile.ec2_metadata_service_endpoint ||
    METADATA_SERVICE[mode?.toLowerCase() === "ipv6" ? "ipv6" : "ipv4"];
  const send = async (method: string, path: string, headers: Record<string, string>): Promise<string> =>
    textOf(
      await transport.sendSecret(new URL(path, endpoint), { method, headers, timeoutMs: METADATA_REQUEST_MS_MAX }),
    );
  const read = async (headers: Record<string, string>): Promise<S3Credentials> =>
    credentialsIn(await send("GET", ROLES + (await send("GET", ROLES, headers)).trim(), headers));
  let token: string;
  try {
    token = await send("PUT", "/latest/api/token", { "x-aws-ec2-metadata-token-ttl-seconds": "21600" });
  } catch (error) {
    if (isOn(env.AWS_EC2_METADATA_V1_DISABLED || profile.ec2_metadata_v1_disabled)) throw error;
    // If the service refuses IMDSv1, it requires a token, so the failure to get one is the error to report.
    return await read({}).catch((second) => Promise.reject(second.kind === "refused" ? error : second));
  }
  return await read({ "x-aws-ec2-metadata-token": token });
}

function textOf({ status, body }: HttpResponse): string {
  if (status !== 200) throw new ObjectsError(isTransientStatus(status) ? "away" : "refused", `status ${status}`);
  return new TextDecoder().decode(body);
}

function credentialsIn(text: string): S3Credentials {
  try {
    const { AccessKeyId, SecretAccessKey, Token, Expiration } = JSON.parse(text);
    if (AccessKeyId && SecretAccessKey) {
      const optional = {
        ...(Token && { sessionToken: Token }),
        ...(Expiration && { expiration: new Date(Expiration) }),
      };
      return { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, ...optional };
    }
  } catch {
    // The JSON parser's error is discarded, because it would quote a response that may hold secrets.
  }
  throw new Error("the response holds no credentials");
}
