import { afterAll, beforeAll, expect, test } from "bun:test";
import { ClientServer } from "../../../../src/http/mod.ts";
import { systemNetwork } from "../../../../src/io/system/mod.ts";
import { ask, askHttp2, loopbackSecurity, startConsole, startDoors, tcpUrl, type TestConsole } from "../../support.ts";

let server: TestConsole;
beforeAll(async () => {
  server = await startConsole();
});
afterAll(() => server.stop());

const JSON_HEADERS = { "content-type": "application/json" };

/** Calls as the console's page does; `headers` in the place of its own. */
function call(path: string, body: unknown, headers: Record<string, string> = {}): Promise<Response> {
  return fetch(`${server.url}/console/api${path}`, {
    method: "POST",
    headers: { ...JSON_HEADERS, origin: server.url, ...headers },
    body: JSON.stringify(body),
  });
}

async function cookieOf(name: string, password = name): Promise<string> {
  const response = await call("/session", { name, password });
  expect(response.status).toBe(204);
  return response.headers.get("set-cookie")!;
}

const WHO = "/keelson.v1.Inspect/WhoAmI";
const PUT = "/etcdserverpb.KV/Put";

test("the page comes compressed, under a policy that lets it ask only its own server", async () => {
  const response = await fetch(`${server.url}/console/`);
  expect(await response.text()).toBe("<!doctype html>");
  expect(Object.fromEntries(response.headers)).toMatchObject({
    "cache-control": "no-cache",
    "content-encoding": "gzip",
    "x-frame-options": "DENY",
    "content-security-policy": expect.stringMatching(/^default-src 'none'; .*frame-ancestors 'none'.*trusted-types/),
  });
  expect(response.headers.has("access-control-allow-origin")).toBe(false);
  const again = await fetch(`${server.url}/console/`, { headers: { "if-none-match": response.headers.get("etag")! } });
  expect(again.status).toBe(304);
  const script = await fetch(`${server.url}/console/main-abc.js`, { headers: { "accept-encoding": "identity" } });
  expect([script.headers.get("cache-control"), script.headers.get("content-encoding"), await script.text()]).toEqual([
    "public, max-age=31536000, immutable",
    null,
    "go()",
  ]);
  expect((await fetch(`${server.url}/console/none.js`)).status).toBe(404);
});

test("the address of a screen, as people write it, leads to the page with its place behind the #", async () => {
  const response = await fetch(`${server.url}/console/keys?key=a%2Fb`, { redirect: "manual" });
  expect(response.headers.get("location")).toBe("/console/#/keys?key=a%2Fb");
});

test("a login becomes a cookie that no script can read, and that counts below /console/api/ alone", async () => {
  const cookie = await cookieOf("alice");
  expect(cookie).toMatch(/^keelson-test=[^;]+; HttpOnly; SameSite=Strict; Path=\/console\/$/);
  const shown = { cookie: `other=1; ${cookie.split(";")[0]}` };
  expect(await (await call(WHO, {}, shown)).json()).toMatchObject({ user: "alice" });
  const elsewhere = await fetch(server.url + WHO, {
    method: "POST",
    headers: { ...JSON_HEADERS, ...shown },
    body: "{}",
  });
  expect(await elsewhere.json()).not.toHaveProperty("user");
  // The page cannot impersonate another user.
  const token = shown.cookie.split("=").at(-1)!;
  expect(await (await call(WHO, {}, { token })).json()).not.toHaveProperty("user");
  const out = await fetch(`${server.url}/console/api/session`, {
    method: "DELETE",
    headers: { ...JSON_HEADERS, ...shown, origin: server.url },
  });
  expect([out.status, await (await call(WHO, {}, shown)).json()]).toEqual([
    204,
    expect.not.objectContaining({ user: "alice" }),
  ]);
  expect(out.headers.get("set-cookie")).toContain(
    "keelson-test=; HttpOnly; SameSite=Strict; Path=/console/; Max-Age=0",
  );
});

test("the cookie is Secure if the page uses HTTPS through a proxy that terminates TLS", async () => {
  const origin = server.url.replace("http:", "https:");
  const response = await call("/session", { name: "alice", password: "alice" }, { origin });
  expect(response.headers.get("set-cookie")).toEndWith("; Secure");
});

test("a second login ends the token that it replaces, and signing out with that reports no success", async () => {
  const cookie = (await cookieOf("alice")).split(";")[0];
  const headers = { ...JSON_HEADERS, cookie, origin: server.url };
  const send = (method: string, body?: string) => fetch(`${server.url}/console/api/session`, { method, headers, body });
  expect((await send("POST", JSON.stringify({ name: "alice", password: "alice" }))).status).toBe(204);
  const out = await send("DELETE");
  expect([out.status, out.headers.get("set-cookie")]).toEqual([401, expect.stringContaining("Max-Age=0")]);
});

test("requests that another page could make are refused, cookie or not", async () => {
  const cookie = (await cookieOf("root")).split(";")[0];
  const put = { key: "YQ==", value: "YQ==" };
  const statusOf = async (headers: Record<string, string>) => (await call(PUT, put, { cookie, ...headers })).status;
  expect(await statusOf({ origin: "http://evil.example" })).toBe(403);
  expect(await statusOf({ origin: "null" })).toBe(403);
  expect(await statusOf({ origin: `${server.url}0` })).toBe(403);
  expect(await statusOf({ "content-type": "text/plain" })).toBe(400);
  expect(await statusOf({ "content-type": "application/grpc-web+proto" })).toBe(400);
  expect(await statusOf({ host: "evil.example", origin: "http://evil.example" })).toBe(421);
  const withoutOrigin = await fetch(`${server.url}/console/api${PUT}`, {
    method: "POST",
    headers: { ...JSON_HEADERS, cookie },
    body: JSON.stringify(put),
  });
  expect(withoutOrigin.status).toBe(403);
  expect((await fetch(`${server.url}/console/api${PUT}`, { headers: { origin: server.url, cookie } })).status).toBe(
    400,
  );
  expect((await fetch(`${server.url}/console/`, { headers: { host: "evil.example" } })).status).toBe(421);
  expect(await statusOf({})).toBe(200);
});

test("over TLS, a page from the same host without TLS is foreign, even if --cors allows it", async () => {
  const { ca, security } = await loopbackSecurity();
  const urls = [{ ...tcpUrl(0), scheme: "https" as const }];
  const opened = await ClientServer.open({ network: systemNetwork, urls, httpUrls: [], security });
  const console = { isOn: () => true, methods: [], files: () => Promise.resolve([]), cookie: "keelson-test" };
  const secure = await startDoors([], { cors: ["*"], console }, urls, [], opened);
  const host = `127.0.0.1:${secure.port}`;
  const logOutFrom = async (origin: string) => {
    const request = { method: "DELETE", headers: { ...JSON_HEADERS, origin }, ca };
    return (await askHttp2(`https://${host}`, "/console/api/session", request)).status;
  };
  expect([await logOutFrom(`https://${host}`), await logOutFrom(`http://${host}`)]).toEqual([204, 403]);
  await secure.stop();
});

test("while the console is read-only its page reads, and writes nothing by whatever method", async () => {
  const cookie = (await cookieOf("root")).split(";")[0];
  server.setting = "read-only";
  const answer = async (path: string, body: unknown) => {
    const response = await call(path, body, { cookie });
    return response.ok ? "ok" : (await response.json() as { message: string }).message;
  };
  const refused = "keelson: the console is read-only here; --console=on lets it write";
  const put = { requestPut: { key: "YQ==" } };
  expect(await answer(PUT, { key: "YQ==" })).toBe(refused);
  expect(await answer("/etcdserverpb.KV/Txn", { success: [put] })).toBe(refused);
  expect(await answer("/etcdserverpb.KV/Txn", { failure: [{ requestTxn: { success: [put] } }] })).toBe(refused);
  expect(await answer("/etcdserverpb.KV/DeleteRange", { key: "YQ==" })).toBe(refused);
  expect(await answer("/etcdserverpb.Auth/AuthDisable", {})).toBe(refused);
  expect(await answer("/etcdserverpb.Lease/LeaseGrant", { TTL: 5 })).toBe(refused);
  expect(await answer("/keelson.v1.Lease/KeepAlive", { ID: 5 })).toBe(refused);
  expect(await answer("/etcdserverpb.Maintenance/Alarm", { action: "DEACTIVATE" })).toBe(refused);
  expect(await answer("/etcdserverpb.KV/Range", { key: "YQ==" })).toBe("ok");
  expect(await answer("/etcdserverpb.KV/Txn", { success: [{ requestRange: { key: "YQ==" } }] })).toBe("ok");
  expect(await answer("/etcdserverpb.Maintenance/Alarm", {})).toBe("ok");
  server.setting = "off";
  expect((await fetch(`${server.url}/console/`)).status).toBe(404);
  expect((await call(WHO, {}, { cookie })).status).toBe(404);
  server.setting = "on";
  expect(await answer(PUT, { key: "YQ==" })).toBe("ok");
});

test("who guesses passwords has to wait, and is told how long", async () => {
  for (let i = 0; i < 5; i++) expect((await call("/session", { name: "bob", password: "wrong" })).status).toBe(401);
  const refused = await call("/session", { name: "bob", password: "bob" });
  expect([refused.status, refused.headers.get("retry-after")]).toEqual([429, "1"]);
});

test("what is no login is refused: other types, other fields, too much", async () => {
  const statusOf = async (body: string, type = "application/json") => {
    const headers = { origin: server.url, "content-type": type };
    return (await fetch(`${server.url}/console/api/session`, { method: "POST", headers, body })).status;
  };
  expect(await statusOf("{}")).toBe(400);
  expect(await statusOf('{"name":"a","password":1}')).toBe(400);
  expect(await statusOf("null")).toBe(400);
  expect(await statusOf(JSON.stringify({ name: "a", password: "b".repeat(10_000) }))).toBe(400);
  expect(await statusOf('{"name":"alice","password":"alice"}', "text/plain")).toBe(400);
});

test("the root leads a browser to the console, and is a 404 for programs", async () => {
  const server = await startConsole();
  const { status, headers } = await ask(server.url, "/", { headers: { accept: "text/html,*/*" } });
  expect([status, headers["location"]]).toEqual([302, "/console/"]);
  expect((await ask(server.url, "/")).status).toBe(404);
  await server.stop();
});
