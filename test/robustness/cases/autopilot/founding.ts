/** What goes wrong before a cluster exists. Each member says what it waits for, and exactly one cluster is founded. */
import { realpathSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Inspect } from "../../../../src/client/messages/mod.ts";
import { delay } from "../../../harness/until.ts";
import { fromConda, ROOT_USER } from "../../../runner/mod.ts";
import { type Case, check } from "../../context.ts";
import { Deployment } from "../../pods/deployment.ts";
import { Tool } from "../../tool.ts";

const FAKETIME = fromConda("libfaketime", "faketime");
const COMMON = { needs: [ROOT_USER] };
/** Several rounds of the autopilot, in which something must not happen. */
const QUIET_MS = 3000;
const UNRESOLVED = /a new cluster needs|none of --cluster-peers resolves to this machine/;
const SKEW_MINUTES = [0, 10, -10];

async function checkNoneServes(deployment: Deployment, indexes: readonly number[]): Promise<void> {
  await delay(QUIET_MS);
  const serving = await Promise.all(indexes.map((index) => deployment.serves(index)));
  check(!serving.includes(true), `${deployment.nameOf(indexes[serving.indexOf(true)]!)} has founded a cluster`);
}

export const autopilotSecrets: Case = {
  ...COMMON,
  name: "autopilot_secrets",
  about: "members name a peer that has another secret, and found no cluster until it has theirs",
  async run(context) {
    const deployment = await Deployment.create(context, { peers: "list" });
    writeFileSync(join(deployment.config, "wrong"), new Tool(context, ["secret", "new"]).output, { mode: 0o600 });
    await deployment.start(2, { flags: ["--secret-file", "/config/wrong"] });
    await deployment.startAll(2);
    await deployment.untilSaid(0, /waiting for .*db-2.*secret/);
    await deployment.untilSaid(2, /waiting for .*db-0.*secret/);
    await checkNoneServes(deployment, [0, 1]);
    await deployment.start(2);
    await deployment.untilWhole();
    return "";
  },
};

export const autopilotNames: Case = {
  ...COMMON,
  name: "autopilot_names",
  about: "names resolve late, partly, and to old addresses, with a list of hosts and with one name for all",
  async run(context) {
    let beside: Deployment | undefined;
    for (const peers of ["list", "one name"] as const) {
      const deployment: Deployment = await Deployment.create(context, { peers, name: peers.slice(0, 3), beside });
      await deployment.startAll(3, { isUnpublished: true });
      await deployment.untilSaid(0, UNRESOLVED);
      deployment.publish(0);
      deployment.publish(1);
      await deployment.untilSaid(0, peers === "list" ? /waiting for [^,"]*lis-2[^,"]*"/ : /found only one-0.*one-1/);
      await checkNoneServes(deployment, [0, 1]);
      deployment.publish(2);
      const clusterId = await deployment.untilWhole();

      // Every record is out of date, and one of the members behind them is empty.
      await deployment.pod(2).delete();
      const old = deployment.addressOf(2);
      await deployment.wipe(2);
      deployment.publish(2, old);
      await deployment.startAll(3, { isUnpublished: true });
      await deployment.untilSaid(2, UNRESOLVED);
      await checkNoneServes(deployment, [2]);
      for (const index of [0, 1, 2]) deployment.publish(index);
      check(await deployment.untilWhole() === clusterId, "the cluster ID has changed");
      await deployment.wipe(0, 1, 2);
      beside = deployment;
    }
    return "";
  },
};

export const autopilotTwoClusters: Case = {
  ...COMMON,
  name: "autopilot_two_clusters",
  about: "two clusters with one secret under one DNS name stay apart",
  async run(context) {
    const a = await Deployment.create(context, { peers: "one name", name: "a" });
    const b = await Deployment.create(context, { peers: "one name", name: "b", beside: a });
    const ids: bigint[] = [];
    for (const deployment of [a, b]) {
      await deployment.startAll();
      ids.push(await deployment.untilWhole());
      for (const index of [0, 1, 2]) await deployment.stop(index, "SIGTERM");
    }
    check(ids[0] !== ids[1], "two clusters have one ID");
    await a.startAll();
    await b.startAll();
    await a.until(
      "a word about the other cluster",
      async () => /another cluster/.test((await a.command(0, "status")).output),
    );
    await a.wipe(1);
    await a.start(1);
    check(await a.untilWhole() === ids[0] && await b.untilWhole() === ids[1], "a cluster ID has changed");

    const stranger = await Deployment.create(context, { peers: "one name", name: "c", beside: a });
    await stranger.start(0);
    await stranger.untilSaid(0, /several clusters/);
    await checkNoneServes(stranger, [0]);
    return "";
  },
};

export const autopilotClocks: Case = {
  ...COMMON,
  name: "autopilot_clocks",
  about: "members whose clocks are 20 minutes apart found a cluster and heal it",
  needs: [ROOT_USER, FAKETIME],
  async run(context) {
    const deployment = await Deployment.create(context, { peers: "list" });
    const source = join(dirname(realpathSync(FAKETIME.path)), "../lib/faketime/libfaketime.so.1");
    const start = (index: number) =>
      deployment.start(index, {
        mounts: [{ source, target: "/libfaketime.so", isReadOnly: true }],
        environment: {
          LD_PRELOAD: "/libfaketime.so",
          FAKETIME: `${SKEW_MINUTES[index]! < 0 ? "" : "+"}${SKEW_MINUTES[index]}m`,
          FAKETIME_DONT_FAKE_MONOTONIC: "1",
        },
      });
    for (const index of [0, 1, 2]) await start(index);
    await deployment.untilWhole();
    await deployment.wipe(1);
    await start(1);
    await deployment.untilWhole();
    const { members, findings } = await deployment.until(
      "an overview",
      () =>
        deployment.ask(0, async (client, options) => {
          for await (const overview of client.stream(Inspect.overview, {}, options)) return overview;
          return undefined;
        }),
    );
    const minutes = members.map(({ now_ms: nowMs }) => Math.round((Number(nowMs) - Date.now()) / 60_000));
    check(minutes.join() === SKEW_MINUTES.join(), `the clocks are off by ${minutes} minutes`);
    check(findings.some(({ what }) => what.includes("clock")), "the overview does not mention the clocks");
    return "";
  },
};
