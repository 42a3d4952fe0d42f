/** A `put` of a registration that has rejected may still be applied. The registration then restores its value. */

import { afterAll, expect, test } from "bun:test";
import { connect } from "../../src/client/mod.ts";
import { until } from "../harness/until.ts";
import { startServer } from "../http/support.ts";

const server = await startServer();
const other = connect(server.url);
afterAll(() => other.close().then(() => server.stop()));

test.each([
  ["after it was given up", "third", true],
  ["after it was given up, with an earlier value", "first", true],
  ["before it was given up", "third", false],
])("a put that is applied %s is undone", async (key, value, isLate) => {
  let held: PromiseWithResolvers<() => Promise<unknown>> | undefined;
  await using etcd = connect(server.url, {
    fetch(url, init) {
      if (held === undefined || !url.endsWith("/Put")) return fetch(url, init);
      held.resolve(() => fetch(url, { ...init, signal: null }));
      held = undefined;
      return new Promise(() => {});
    },
  });
  const registration = await etcd.register(key, "first", { ttl: 600 });
  const deadline = new AbortController();
  await registration.put("second");
  // It shares the registration's stream, so it shows what that has seen.
  const seen = await etcd.observe({ key });
  const { promise } = held = Promise.withResolvers();
  const put = registration.put(value, { signal: deadline.signal }).catch(({ applied }) => applied);
  const deliver = await promise;
  if (!isLate) await deliver().then(() => until(() => seen.get(key)!.version === 3, "its event has come"));
  deadline.abort();
  expect(await put).toBe("maybe");
  if (isLate) await deliver();
  await until(async () => (await other.get(key))!.version === 4, "the key is written again");
  expect((await other.get(key))!.text()).toBe("second");
});
