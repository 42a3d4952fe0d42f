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

test("the oldest are forgotten", async () => {
  const seen = new SeenRequests();
  for (let i = 0; i <= SEEN_REQUESTS_MAX; i++) await seen.claim(String(i));
  expect(await seen.claim("1")).toEqual({ isFirst: false });
  expect(await seen.claim("0")).toEqual({ isFirst: true });
});

/** Returns a function that starts or restarts a member of one cluster. */
function newCluster(): (id: bigint) => SeenRequests {
  const running = new Map<bigint, (key: string) => boolean>();
  let startCount = 0;
  return (id) => {
    const relay = {
      onClaim: (claim: (key: string) => boolean) => void running.set(id, claim),
      onProxyClaim() {},
      noteIssuedPrefix() {},
      send: (to: bigint, key: string) => Promise.resolve(running.get(to)?.(key) ?? false),
    };
    return new SeenRequests({ id, process: `p${++startCount}`, relay });
  };
}

async function keyFrom(seen: SeenRequests): Promise<string> {
  return `${(await seen.claim("first")).prefix}key`;
}

test.each([[0, 1], [1, 0], [1, 2], [1, 1]])("a key of member 0 passes at %d, and then not at %d", async (at, next) => {
  const members = [1n, 2n, 3n].map(newCluster());
  const key = await keyFrom(members[0]);
  expect((await members[at].claim(key)).isFirst).toBe(true);
  expect((await members[next].claim(key)).isFirst).toBe(false);
});

test("a key of a process that has ended is refused everywhere, with a prefix that works", async () => {
  const start = newCluster();
  const key = await keyFrom(start(1n));
  for (const member of [start(1n), start(2n), newCluster()(3n)]) {
    const { isFirst, prefix } = await member.claim(key);
    expect([isFirst, (await member.claim(`${prefix}key`)).isFirst]).toEqual([false, true]);
  }
});

test("a key with a prefix is still refused after it has been forgotten", async () => {
  const seen = newCluster()(1n);
  const key = await keyFrom(seen);
  expect((await seen.claim(key)).isFirst).toBe(true);
  for (let i = 0; i < SEEN_REQUESTS_MAX; i++) await seen.claim(String(i));
  expect((await seen.claim(key)).isFirst).toBe(false);
});
