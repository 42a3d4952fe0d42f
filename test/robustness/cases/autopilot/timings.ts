/** How long founding and healing take, with default settings. */
import { randomBytes } from "node:crypto";
import { KV } from "../../../../src/client/messages/mod.ts";
import { delay } from "../../../harness/until.ts";
import { ROOT_USER } from "../../../runner/mod.ts";
import { bytes } from "../../../processes/client.ts";
import { type Case, check, megabytes } from "../../context.ts";
import { CLIENT_PORT, Deployment } from "../../pods/deployment.ts";

/** KEELSON_MEGABYTES sets another size. */
const DATA_SIZE = Number(process.env["KEELSON_MEGABYTES"] ?? 1024) * 2 ** 20;
const VALUE_SIZE = 10 * 1024;
const PUTS_PER_TXN = 64;
const LOADERS = 4;
const WRITE_PAUSE_MS = 10;
const WRITE_MS_MAX = 5000;

export const autopilotFirstPut: Case = {
  name: "autopilot_first_put",
  about: "how soon three empty machines take a put over mTLS, with authentication",
  release: "measures latency",
  needs: [ROOT_USER],
  isTimed: true,
  async run(context) {
    const deployment = await Deployment.create(context, { peers: "list" });
    const sinceMs = performance.now();
    await deployment.startAll();
    await deployment.until("a put", async () => (await deployment.command(0, "put", "a", "b")).code === 0);
    const tookMs = Math.round(performance.now() - sinceMs);
    const anonymous = ["--endpoints", `https://db-1:${CLIENT_PORT}`, "--cacert", "/config/ca.crt"];
    const { code, errors } = await deployment.pod(0).exec([...context.settings.subject, "get", "a", ...anonymous]);
    check(code !== 0 && errors.includes("user name is empty"), `a client without credentials got ${code}: ${errors}`);
    return `first put after ${tookMs} ms`;
  },
};

export const autopilotLargeWipe: Case = {
  name: "autopilot_large_wipe",
  about: "how soon a wiped follower with 1 GB is a voter again; no write fails",
  release: "measures latency",
  needs: [ROOT_USER],
  isTimed: true,
  async run(context) {
    const deployment = await Deployment.create(context, { peers: "list" });
    // The writes that are in flight at a leader when it dies fail whatever its successor does, so a follower is wiped.
    for (const index of [0, 1, 2]) {
      await deployment.start(index, { flags: [`--leader-priority=${index === 0 ? 2 : 1}`] });
    }
    await deployment.untilWhole();
    await deployment.untilLeader(0);
    await load(deployment);
    using client = deployment.connect(0);
    let isHealed = false;
    let writeCount = 0;
    let slowestMs = 0;
    const failures: unknown[] = [];
    const writing = (async () => {
      for (; !isHealed; await delay(WRITE_PAUSE_MS)) {
        const sinceMs = performance.now();
        const signal = AbortSignal.timeout(WRITE_MS_MAX);
        await client.put(`/writes/${writeCount++}`, "v", { signal }).catch((error) => failures.push(error));
        slowestMs = Math.max(slowestMs, performance.now() - sinceMs);
      }
    })();
    await deployment.wipe(2);
    const sinceMs = performance.now();
    await deployment.start(2);
    await deployment.untilComplete().finally(() => isHealed = true);
    const tookMs = Math.round(performance.now() - sinceMs);
    await writing;
    check(failures.length === 0, `${failures.length} of ${writeCount} writes failed: ${failures[0]}`);
    const written = await deployment.ask(2, (client, options) => client.list("/writes/", options));
    check(written?.length === writeCount, `the new member has ${written?.length} of ${writeCount} writes`);
    return `${megabytes(DATA_SIZE)}: a voter after ${tookMs} ms; ${writeCount} writes, none failed, the slowest took ` +
      `${Math.round(slowestMs)} ms`;
  },
};

async function load(deployment: Deployment): Promise<void> {
  using client = deployment.connect(0);
  let keyCount = 0;
  await Promise.all(Array.from({ length: LOADERS }, async () => {
    while (keyCount * VALUE_SIZE < DATA_SIZE) {
      const success = Array.from({ length: PUTS_PER_TXN }, () => ({
        request_put: { key: bytes(`/data/${keyCount++}`), value: randomBytes(VALUE_SIZE) },
      }));
      await client.call(KV.txn, { success });
    }
  }));
}
