import { expect, test } from "bun:test";
import { join } from "node:path";

/** Bytes of the same page with the client of 0.4.0. */
const RELEASED_SIZE = 86_330;

test("a page that only gets and observes is at most 10 % larger than with 0.4.0", async () => {
  const page = `import { connect } from ${JSON.stringify(join(import.meta.dirname, "../../src/client/mod.ts"))};
    const etcd = connect("a");
    console.log(await etcd.get("a"), await etcd.observe("a"));`;
  const { outputs } = await Bun.build({ entrypoints: ["/page.js"], files: { "/page.js": page }, minify: true });
  expect(outputs[0].size).toBeLessThan(1.1 * RELEASED_SIZE);
});
