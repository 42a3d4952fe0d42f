/**
 * Tokens of Microsoft Entra ID for Azure Blob Storage. The first source that is configured is used, in the order of
 * Microsoft's default chain: a client secret, a workload identity, the machine's managed identity. A source that fails
 * is an error: falling through to the next would act under another identity.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { createHttpHeaders, type PipelineRequest, type PipelineResponse } from "@azure/core-rest-pipeline";
import {
  ClientSecretCredential,
  ManagedIdentityCredential,
  type TokenCredential,
  WorkloadIdentityCredential,
} from "@azure/identity";
import { ObjectsError } from "../objects.ts";
import type { Environment } from "../outbound/mod.ts";
import { refused } from "./remote.ts";
import { CREDENTIALS_MS_MAX, isTransientStatus, NeverReached, type Transport, UNUSED_PROXY } from "./transport.ts";

export interface AzureToken {
  readonly token: string;
  readonly expiration: Date;
}

interface Loading {
  readonly transport: Transport;
  /** Why a request failed. It is recorded here because the library's own error hides the cause. */
  failure?: ObjectsError;
}

const SCOPE = "https://storage.azure.com/.default";
const MANAGED = "the managed identity";
const NO_CREDENTIALS = "no credentials for Azure: set AZURE_STORAGE_CONNECTION_STRING, AZURE_STORAGE_KEY or " +
  "AZURE_STORAGE_SAS_TOKEN, or give the pod or machine an identity";
/** The HTTP statuses with which Azure's instance metadata service responds while it is being updated. */
const UPDATING_STATUSES = [404, 410];

/**
 * The library reuses the first managed identity's HTTP client for the whole process. So the client gets its state from
 * this async context.
 */
const current = new AsyncLocalStorage<Loading>();

/**
 * Fetches an Entra ID access token from the first credential source that `env` configures. Rejects with ObjectsError.
 */
export async function loadToken(env: Environment, transport: Transport): Promise<AzureToken> {
  const loading: Loading = { transport };
  const [source, open] = sourceOf(env);
  try {
    const { token, expiresOnTimestamp } = (await current.run(loading, () => open().getToken(SCOPE)))!;
    return { token, expiration: new Date(expiresOnTimestamp) };
  } catch (error) {
    const { failure } = loading;
    const [reason] = (failure ?? error as Error).message.split(/\r?\n/);
    const isUnreached = failure instanceof NeverReached;
    // These failures mean that no identity is configured, so they are not retried. Outside Azure, the metadata service
    // is unreachable. A pod without credentials reaches its node's service, which may refuse it.
    if (source === MANAGED && (isUnreached || failure === undefined)) {
      throw refused(`${NO_CREDENTIALS} (${source}: ${reason})`);
    }
    const text = `no credentials for Azure from ${source}: ${reason}`;
    throw new (isUnreached ? NeverReached : ObjectsError)(failure?.kind ?? "refused", text);
  }
}

function sourceOf(env: Environment): [name: string, open: () => TokenCredential] {
  const { AZURE_TENANT_ID: tenantId, AZURE_CLIENT_ID: clientId } = env;
  const { AZURE_CLIENT_SECRET: secret, AZURE_FEDERATED_TOKEN_FILE: tokenFilePath } = env;
  const options = {
    httpClient: { sendRequest },
    proxyOptions: UNUSED_PROXY,
    retryOptions: { maxRetries: 0 },
    authorityHost: env.AZURE_AUTHORITY_HOST || "https://login.microsoftonline.com",
    // Instance discovery would validate a private cloud's authority host against the public cloud.
    disableInstanceDiscovery: true,
  };
  if (!secret && !tokenFilePath) {
    if (!env.AZURE_CLIENT_CERTIFICATE_PATH) {
      return [MANAGED, () => new ManagedIdentityCredential({ ...options, ...(clientId && { clientId }) })];
    }
    throw refused("AZURE_CLIENT_CERTIFICATE_PATH is not supported: use AZURE_CLIENT_SECRET");
  }
  if (!tenantId || !clientId) {
    const variable = secret ? "AZURE_CLIENT_SECRET" : "AZURE_FEDERATED_TOKEN_FILE";
    throw refused(`${variable} needs AZURE_TENANT_ID and AZURE_CLIENT_ID`);
  }
  return secret ? ["the client secret", () => new ClientSecretCredential(tenantId, clientId, secret, options)] : [
    "the workload identity",
    () => new WorkloadIdentityCredential({ ...options, tenantId, clientId, tokenFilePath }),
  ];
}

async function sendRequest(request: PipelineRequest): Promise<PipelineResponse> {
  const loading = current.getStore()!;
  const url = new URL(request.url);
  const body = typeof request.body === "string" ? Buffer.from(request.body) : undefined;
  // The library asks for compression, and leaves the decompression to its own client.
  const headers = { ...request.headers.toJSON(), "accept-encoding": "identity" };
  try {
    const sent = { method: request.method, headers, body, timeoutMs: CREDENTIALS_MS_MAX };
    const { status, ...response } = await loading.transport.sendSecret(url, sent);
    if (isTransientStatus(status) || (url.pathname.startsWith("/metadata/") && UPDATING_STATUSES.includes(status))) {
      throw new ObjectsError("away", `${url.host} is unavailable or throttling (status ${status})`);
    }
    if (status >= 300 && status < 400) throw refused(`${url.host} redirects (status ${status})`);
    const received = createHttpHeaders(response.headers as Record<string, string>);
    return { request, status, headers: received, bodyAsText: new TextDecoder().decode(response.body) };
  } catch (error) {
    if (error instanceof ObjectsError) loading.failure = error;
    throw error;
  }
}
