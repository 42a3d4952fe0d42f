/** Tenants who exceed their limits or make mistakes, rollbacks of those mistakes, and clients that send a lot at once. */

import { latin1, utf8 } from "../../../../src/base/bytes.ts";
import { KV } from "../../../../src/client/messages/mod.ts";
import { EtcdError } from "../../../../src/client/mod.ts";
import { prefixRange } from "../clients.ts";
import type { Site } from "../site.ts";
import { APP_PREFIX, LIMITED_PREFIX, SMALL_LIMITS, SMALL_PREFIX } from "../tenants.ts";
import type { Event, Scene } from "./event.ts";

const BURST_MS = 20_000;

/** Each member checks limits before the WAL, so those that write at the same time may each add one request. */
async function exceedLimits({ site, random, machine }: Scene): Promise<void> {
  const { episode } = site;
  const value = new Uint8Array(random.pick([10, 3000])).fill(1);
  for (let i = 0; i < 2 * SMALL_LIMITS.keys; i++) {
    const response = await site.call(machine, KV.put, { key: utf8(`${SMALL_PREFIX}${i}`), value });
    if (response instanceof EtcdError && response.status !== "RESOURCE_EXHAUSTED") break;
  }
  const found = await site.call(machine, KV.range, prefixRange(SMALL_PREFIX));
  await site.call(machine, KV.deleteRange, prefixRange(SMALL_PREFIX));
  if (found instanceof EtcdError || !episode.isWhole) return;
  const size = found.kvs.reduce((sum, { value }) => sum + value.length, 0), slack = site.replicas;
  if (found.kvs.length > SMALL_LIMITS.keys + slack || size > SMALL_LIMITS.bytes + slack * 3000) {
    site.fail("limit", `a tenant has ${found.kvs.length} keys with ${size} bytes`);
  }
}

async function churn({ site, machine }: Scene): Promise<void> {
  const put = { key: utf8(`${LIMITED_PREFIX}key`), value: new Uint8Array(2000).fill(2) };
  for (let i = 0; i < 40; i++) if (await site.call(machine, KV.put, put) instanceof EtcdError) break;
}

/** The application's keys as one text, with the revision. Undefined if no member responds. */
async function stateOfApp(site: Site): Promise<{ text: string; revision: bigint } | undefined> {
  for (const machine of site.running) {
    const found = await site.call(machine, KV.range, prefixRange(APP_PREFIX));
    if (found instanceof EtcdError) continue;
    const text = found.kvs.map(({ key, value }) => `${latin1(key)}=${value[0]}*${value.length}`).join(" ");
    return { text, revision: found.header!.revision };
  }
  return undefined;
}

/** One transaction that puts and deletes keys of the application. False if its outcome is not known, or it failed. */
async function changeApp({ site, random, machine }: Scene): Promise<boolean> {
  const success = Array.from({ length: 20 }, (_, i) => utf8(`${APP_PREFIX}${i}`)).map((key) =>
    random.chance(0.4)
      ? { request_delete_range: { key } }
      : { request_put: { key, value: new Uint8Array(random.within(1, 1500)).fill(random.within(1, 9)) } }
  );
  return !(await site.call(machine, KV.txn, { success }) instanceof EtcdError);
}

const rollingBack = new WeakSet<Site["episode"]>();

/** Whatever stops a rollback, its plan file leads to the wanted state or back to the one before. */
async function rollBack(scene: Scene): Promise<void> {
  const { site, random } = scene, { episode } = site;
  if (rollingBack.has(episode)) return;
  rollingBack.add(episode);
  const wanted = await changeApp(scene) ? await stateOfApp(site) : undefined;
  const mistaken = wanted && await changeApp(scene) ? await stateOfApp(site) : undefined;
  if (wanted === undefined || mistaken === undefined) return;
  const plan = `/tmp/${site.nowMs.toFixed(0)}.plan`;
  const target = ["--prefix", APP_PREFIX, "--to-revision", `${wanted.revision}`, "--plan-file", plan, "--yes"];
  const killMs = random.pick([30_000, random.between(20, 120)]);
  const { code, stdout, stderr } = await site.run(["rollback", ...target, ...site.endpoints], site.laptop, killMs);
  site.coverage.count(`rollback: ${code === undefined ? "killed" : `exit code ${code}`}`);
  // With small limits, a refusal or a compaction may stop it.
  const isCalm = !episode.hadFault && !episode.hadResize && episode.isWhole && site.setup.bulk === undefined;
  if (code !== undefined && code !== 0 && isCalm && !stderr.includes("compacted")) {
    site.fail("command", `a rollback fails in a calm cluster: ${stderr}`);
  }
  const expect = async (what: string, { text }: { text: string }): Promise<void> => {
    const found = (await stateOfApp(site))?.text;
    if (found !== text) site.fail("command", `${what} left "${found}" instead of "${text}"`);
  };
  episode.afterwards.push(async () => {
    if (!episode.isWhole) return;
    if (code === 0) await expect("a rollback", wanted);
    if (!`${stdout}${stderr}`.includes(plan)) return await expect("a rollback that printed no plan", mistaken);
    const isUndone = code === 0 || random.chance(0.5), flag = isUndone ? "--undo" : "--continue";
    const result = await site.run(["rollback", flag, plan, "--yes", "--overwrite", ...site.endpoints]);
    if (result.code !== 0) site.fail("command", `rollback ${flag} fails in a whole cluster: ${result.stderr}`);
    await expect(`rollback ${flag}`, isUndone ? mistaken : wanted);
  });
}

/** Far more bytes at once than a member may buffer. Its clients wait their turn, and none is refused. */
async function burst({ site, random, machine }: Scene): Promise<void> {
  const { episode, setup } = site;
  const value = new Uint8Array(random.pick([40_000, 90_000])).fill(3), key = utf8("/burst");
  // A write of this size would not fit into a small quota.
  const writes = setup.bulk === undefined && random.chance(0.5);
  episode.hadWriteBurst ||= writes;
  await site.call(machine, KV.put, { key, value });
  const responses = await Promise.all(Array.from({ length: 40 }, async (_, i) => {
    for (const endMs = site.nowMs + BURST_MS;; await site.sleep(100)) {
      const response = writes && i % 2 === 0
        ? await site.call(machine, KV.put, { key, value }, BURST_MS)
        : await site.call(machine, KV.range, { key }, BURST_MS);
      // The thousand waiting requests of docs/limits.md are ten with this budget. gRPC libraries retry the others.
      const isUnseen = response instanceof EtcdError && response.message.includes("REFUSED_STREAM");
      if (!isUnseen || site.nowMs >= endMs) return response;
    }
  }));
  await site.call(machine, KV.deleteRange, { key });
  const error = responses.find((response) => response instanceof EtcdError);
  const isCalm = !episode.hadFault && !episode.hadResize && episode.isWhole && episode.squeezed.size === 0 &&
    !site.running.some(({ isBusy }) => isBusy);
  if (error !== undefined && (isCalm || error.status === "RESOURCE_EXHAUSTED") && setup.bulk === undefined) {
    site.fail("refused", `a call of a burst to ${machine.name} fails: ${error.message}`);
  }
}

export const TENANTS: readonly Event[] = [
  { name: "a tenant exceeds its limits", needs: ["tenants"], run: exceedLimits },
  { name: "a tenant fills its history", needs: ["tenants"], run: churn },
  { name: "rollback", needs: ["tenants"], run: rollBack },
  { name: "burst", needs: ["bursts"], run: burst },
];
