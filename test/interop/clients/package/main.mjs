// A user's test: it imports the installed package, and leaves one member running when it ends.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { inspect } from "node:util";
import { createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { connect } from "keelson";
import { KV } from "keelson/descriptors";
import { connect as connectGrpc } from "keelson/grpc";
import { Auth, Cluster } from "keelson/messages";
import { startServer } from "keelson/testing";

const cluster = await startServer({ members: 3 });
const etcd = connectGrpc(cluster.urls);
assert.equal((await etcd.call(Cluster.memberList, {})).members.length, 3);
await etcd.put("a", "1");
await cluster.members[0].kill();
assert.equal((await etcd.get("a")).text(), "1");
etcd.close();
await cluster[Symbol.asyncDispose]();
assert.equal(existsSync(cluster.directory), false);

const beganMs = performance.now();
const { url, directory } = await startServer();
const readyMs = Math.round(performance.now() - beganMs);
const client = connect(url);
await client.put("theme", "dark");
assert.match(inspect(await client.list("")), /Entry \{\s+key: .theme.,\s+value: .dark./);
const kv = createClient(KV, createConnectTransport({ baseUrl: url, httpVersion: "1.1" }));
assert.equal((await kv.range({ key: new TextEncoder().encode("theme") })).count, 1n);
// Passwords are hashed in a worker thread, which the server loads from another file.
await client.call(Auth.userAdd, { name: "alice", password: "secret" });
client.close();
console.log(JSON.stringify({ readyMs, url, directory }));
