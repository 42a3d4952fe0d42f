import { afterEach, expect, test } from "bun:test";
import { MessageType } from "../../../src/cluster/raft/mod.ts";
import { Auth } from "../../../src/gen/etcdserverpb/auth_pb.ts";
import { Code } from "../../../src/transport/rpc/call/mod.ts";
import { untilEqual } from "../cluster_support.ts";
import {
  asRoot,
  cluster,
  expectEverywhere,
  follower,
  logIn,
  read,
  start,
  startStopped,
  TTL_MS,
  useLongerThanTtl,
  VALID,
} from "./support.ts";

afterEach(() => cluster.stopAll());

test("a token that is used only at a restarted member stays valid at the others", async () => {
  await start();
  // These logins advance the peers' cursors. They expire, so the restarted member's table is much shorter.
  for (let i = 0; i < 30; i++) await logIn();
  await cluster.clock.advance(TTL_MS);
  const token = await logIn();
  await cluster.clock.advance(2000);
  await cluster.stop(follower);
  await startStopped();
  await useLongerThanTtl(follower, token);
  await expectEverywhere(token, VALID);
});

test("a token whose login is not applied yet does not get the permissions of an earlier user of its name", async () => {
  await start();
  const root = await asRoot();
  await untilEqual(cluster);
  cluster.network.filter = ({ type, to }) => type !== MessageType.APPEND || to !== follower.running.id;
  await root.call(Auth.method.userDelete, { name: "ann" });
  await root.call(Auth.method.userAdd, { name: "ann", password: "ann" });
  const token = await logIn();
  // The follower fetches the token's row, but gets no entries.
  await cluster.clock.advance(2000);
  expect(await read(follower, token)).toStartWith(`${Code.UNAVAILABLE} `);
  cluster.network.filter = () => true;
  await untilEqual(cluster);
  expect(await read(follower, token)).toStartWith(`${Code.PERMISSION_DENIED} `);
});
