import { afterAll, expect, test } from "bun:test";
import { SEEN_REQUESTS_MAX, SeenRequests } from "../../../../src/http/routes/central/seen_requests.ts";
import { startServer } from "../../support.ts";

const server = await startServer();
afterAll(() => server.stop());

async function put(key: string | undefined): Promise<[status: number, body: string]> {
  const answer = await fetch(`${server.url}/etcdserverpb.KV/Put`, {
    method: "POST",
    headers: { "content-type": "application/json", ...key === undefined ? {} : { "idempotency-key": key } },
    body: JSON.stringify({ key: btoa("once"), value: btoa("x"), prevKv: true }),
  });
  return [answer.status, await answer.text()];
}

test("a request that a browser sends again by itself is not carried out again", async () => {
  expect((await put("a"))[0]).toBe(200);
  expect(await put("a")).toEqual([503, expect.stringContaining('"code":"unavailable"')]);
  expect((await put("b"))[1]).toContain('"version":"1"');
  expect((await put(undefined))[1]).toContain('"version":"2"');
  expect((await put(undefined))[1]).toContain('"version":"3"');
});

test("the oldest are forgotten", () => {
  const seen = new SeenRequests();
  for (let i = 0; i <= SEEN_REQUESTS_MAX; i++) expect(seen.claim(String(i))).toBe(true);
  expect(seen.claim("1")).toBe(false);
  expect(seen.claim("0")).toBe(true);
});
