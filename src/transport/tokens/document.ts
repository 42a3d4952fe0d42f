import { PROVIDER_DOCUMENT_SIZE_MAX, PROVIDER_TIMEOUT_MS } from "./limits.ts";

/**
 * Reads a small document from an HTTPS server whose certificate the CA bundle (PEM) verifies, through HTTPS_PROXY if
 * that applies. Rejects with a reason for the server log, which quotes nothing of the response. Redirects are not
 * followed: the server must be the one that the operator, or the provider's own document, has named.
 */
export async function getDocument(url: string, ca: string, timeoutMs = PROVIDER_TIMEOUT_MS): Promise<string> {
  const { HttpClient } = await import("../../io/outbound/mod.ts");
  const client = new HttpClient(ca, process.env);
  try {
    // kube-apiserver offers its keys only as the media type of RFC 7517.
    const headers = { accept: "application/json, application/jwk-set+json, */*;q=0.1", "user-agent": "keelson" };
    const request = { method: "GET", headers, timeoutMs, sizeMax: PROVIDER_DOCUMENT_SIZE_MAX };
    const { status, body } = await client.send(new URL(url), request);
    if (status !== 200) throw new Error(`${url} responded with status ${status}`);
    return new TextDecoder().decode(body);
  } finally {
    client.close();
  }
}
