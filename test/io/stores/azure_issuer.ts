/** Stands in for Microsoft Entra ID and for the metadata service of a virtual machine. */

export const TENANT = "11111111-1111-1111-1111-111111111111";
export const CLIENT = "22222222-2222-2222-2222-222222222222";
/** The client secret, and the content of a workload identity's token file. */
export const PROOF = "proof";
const RESOURCE = "https://storage.azure.com";
const LIFETIME_SECONDS = 3600;

/** Azurite checks these claims, but no signature. */
function accessToken(subject: string): string {
  const now = Math.floor(Date.now() / 1000);
  const times = { iat: now - 60, nbf: now - 60, exp: now + LIFETIME_SECONDS };
  const claims = { aud: RESOURCE, iss: `https://sts.windows.net/${TENANT}/`, sub: subject, ...times };
  const parts = [{ alg: "RS256", typ: "JWT" }, claims].map((part) => Buffer.from(JSON.stringify(part)));
  return `${parts.map((part) => part.toString("base64url")).join(".")}.c2ln`;
}

/** How a token of `issueToken` was obtained: "secret", "assertion", or "managed" and the client ID. */
export function subjectOf(token: string): string {
  return JSON.parse(Buffer.from(token.split(".")[1], "base64url").toString()).sub;
}

export async function issueToken(request: Request): Promise<Response> {
  const { pathname, searchParams } = new URL(request.url);
  const origin = `https://${request.headers.get("host")}`;
  const grant = (subject: string, more: object) =>
    Response.json({ access_token: accessToken(subject), token_type: "Bearer", ...more });
  if (pathname.endsWith("/openid-configuration")) {
    return Response.json({
      issuer: `${origin}/${TENANT}/v2.0`,
      token_endpoint: `${origin}/${TENANT}/oauth2/v2.0/token`,
      authorization_endpoint: `${origin}/${TENANT}/oauth2/v2.0/authorize`,
      jwks_uri: `${origin}/keys`,
    });
  }
  if (pathname.startsWith("/metadata/identity/oauth2/token") && request.headers.get("metadata") === "true") {
    const expires_on = String(Math.floor(Date.now() / 1000) + LIFETIME_SECONDS);
    const subject = `managed ${searchParams.get("client_id") ?? "by the system"}`;
    if (searchParams.get("resource") === RESOURCE) return grant(subject, { resource: RESOURCE, expires_on });
  }
  const form = new URLSearchParams(await request.text());
  const proof = ["secret", "assertion"].find((kind) => form.get(`client_${kind}`) === PROOF);
  const isKnown = form.get("client_id") === CLIENT && form.get("scope")?.includes(`${RESOURCE}/.default`);
  if (proof !== undefined && isKnown) return grant(proof, { expires_in: LIFETIME_SECONDS });
  return Response.json({ error: "invalid_client", error_description: "AADSTS70021: no match" }, { status: 401 });
}
