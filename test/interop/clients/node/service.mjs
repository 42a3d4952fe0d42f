// node service.mjs MODULE NAME USER:PASSWORD URL...: one client of Keelson's MODULE that writes, observes and watches
// below app/, and holds a registration and a lock. It keeps printing the revision that its writes, its observer and its
// watch have all reached. On SIGTERM it compares them with the store, and exits with 0 if nothing was lost.
import assert from "node:assert/strict";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

/** All services write here, so that events also occur while this one reconnects. No key is written twice. */
const PREFIX = "app/data/";
const PAUSE_MS = 20;

const [module, name, login, ...urls] = process.argv.slice(2);
const [user, password] = login.split(":");
const { connect } = await import(module);
const etcd = connect(urls, { user, password });

const registration = await etcd.register(`app/services/${name}`, "up");
const lock = await etcd.lock(`app/locks/${name}`);
const readHeld = () => Promise.all([registration, lock].map(({ key }) => etcd.get(key)));
const held = await readHeld();
const observer = await etcd.observe(PREFIX);
const watched = [];
const acknowledged = [];
let failedCount = 0;
let isStopping = false;
process.on("SIGTERM", () => isStopping = true);

void watch();
await write();
await compare();
await etcd.close();
console.log(`${name}: ${acknowledged.length} writes acknowledged, ${failedCount} failed`);

async function watch() {
  for await (const { type, entry } of etcd.watch(PREFIX, { fromRevision: 1 })) {
    assert.equal(type, "put");
    watched.push(entry);
  }
}

function followedRevision() {
  return Math.min(observer.revision, watched.at(-1)?.modRevision ?? 0);
}

async function write() {
  for (let i = 0; !isStopping; i++) {
    const key = `${PREFIX}${name}/${i}`;
    const value = `${i}`;
    try {
      const modRevision = await etcd.put(key, value);
      acknowledged.push({ key, value, modRevision });
      console.log(`reached ${Math.min(modRevision, followedRevision())}`);
    } catch (error) {
      // A restart may interrupt a write, but a token that has ended must not surface.
      if (error.status !== "UNAVAILABLE") throw error;
      console.log(`failed: ${error}`);
      failedCount++;
    }
    lock.lost.throwIfAborted();
    assert(registration.isRegistered, "the registration was lost");
    await sleep(PAUSE_MS);
  }
}

async function compare() {
  const sorted = (entries) => [...entries].sort((a, b) => a.modRevision - b.modRevision);
  const stored = sorted(await etcd.list(PREFIX));
  const revision = stored.at(-1).modRevision;
  const lineOf = ({ key, value, modRevision }) => `${key}=${value} at ${modRevision}`;
  // Another service may still be writing.
  const linesOf = (entries) => entries.filter(({ modRevision }) => modRevision <= revision).map(lineOf);
  const lines = linesOf(stored);
  while (followedRevision() < revision) await sleep(PAUSE_MS);
  assert.deepEqual(acknowledged.map(lineOf).filter((line) => !lines.includes(line)), [], "writes were lost");
  assert.deepEqual(linesOf(sorted(observer.values())), lines, "the observer differs from the store");
  assert.deepEqual(linesOf(watched), lines, "the watch missed, repeated or reordered an event");
  assert.deepEqual(await readHeld(), held, "the registration or the lock has another lease or revision");
}
