/** A real Keycloak on loopback, with a database in memory. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Process } from "../../processes/process.ts";
import type { Context } from "../context.ts";
import type { IdentityFiles } from "../kubernetes/api_server.ts";
import { KEYCLOAK } from "./install.ts";

/** The password of the administrator and of every person. */
export const PASSWORD = "secret";

/** The fields of a public client that a login needs. */
export interface LoginClient {
  readonly clientId: string;
  readonly redirectUris: readonly string[];
}

export class Keycloak {
  readonly url: string;
  readonly #ca: string;

  private constructor(url: string, ca: string) {
    this.url = url;
    this.#ca = ca;
  }

  static async start(context: Context, files: IdentityFiles): Promise<Keycloak> {
    const port = context.takePort();
    const url = `https://127.0.0.1:${port}`;
    const process = context.adopt(new Process(join(context.directory, "keycloak.log"))).launch([
      ...[KEYCLOAK.path, "start", "--optimized", "--cache=local"],
      ...["--http-host=127.0.0.1", `--https-port=${port}`, `--hostname=${url}`],
      ...[`--https-certificate-file=${files.certificate}`, `--https-certificate-key-file=${files.key}`],
    ], {
      environment: {
        KC_BOOTSTRAP_ADMIN_USERNAME: "admin",
        KC_BOOTSTRAP_ADMIN_PASSWORD: PASSWORD,
        KC_DB_URL: "jdbc:h2:mem:keycloak;NON_KEYWORDS=VALUE;DB_CLOSE_DELAY=-1",
        JAVA_OPTS_APPEND: "-XX:TieredStopAtLevel=1",
      },
    });
    await process.reaches(() => process.log().includes(`Listening on: ${url}`), "has started");
    return new Keycloak(url, readFileSync(files.authority, "utf8"));
  }

  /** Posts to the admin API, at a path below /admin/realms. */
  async administer(path: string, body: object): Promise<void> {
    const login = { grant_type: "password", client_id: "admin-cli", username: "admin", password: PASSWORD };
    const authorization = `Bearer ${await this.#token("master", login)}`;
    const headers = { authorization, "content-type": "application/json" };
    await this.#fetch(`${this.url}/admin/realms${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  }

  /** Signs in as a browser does, by the authorization code flow, and returns the access token. */
  async signIn(realm: string, { clientId, redirectUris }: LoginClient, username: string): Promise<string> {
    const client = { client_id: clientId, redirect_uri: redirectUris[0] };
    const query = new URLSearchParams({ ...client, response_type: "code", scope: "openid" });
    const page = await this.#fetch(`${this.url}/realms/${realm}/protocol/openid-connect/auth?${query}`);
    const action = /<form [^>]*action="([^"]+)"/.exec(await page.text())![1].replaceAll("&amp;", "&");
    const cookie = page.headers.getSetCookie().map((header) => header.split(";")[0]).join("; ");
    const body = new URLSearchParams({ username, password: PASSWORD });
    const location = (await this.#fetch(action, { method: "POST", headers: { cookie }, body })).headers.get("location");
    const code = location && new URL(location).searchParams.get("code");
    assert(code, `${username} cannot sign in to ${clientId}; the redirect is ${location}`);
    return await this.#token(realm, { ...client, grant_type: "authorization_code", code });
  }

  async #token(realm: string, form: Record<string, string>): Promise<string> {
    const url = `${this.url}/realms/${realm}/protocol/openid-connect/token`;
    const response = await this.#fetch(url, { method: "POST", body: new URLSearchParams(form) });
    return (await response.json() as { access_token: string }).access_token;
  }

  async #fetch(url: string, init: RequestInit = {}): Promise<Response> {
    const response = await fetch(url, { ...init, redirect: "manual", tls: { ca: this.#ca } });
    if (response.status >= 400) throw new Error(`${url} responded with ${response.status}: ${await response.text()}`);
    return response;
  }
}
