// node gets.mjs MODULE URL SECONDS: prints the gets a second of one client. MODULE is etcd3, or a module of Keelson's client.
import process from "node:process";

const OPEN_CALLS = 64;
const KEY = "gets";
const VALUE = "x".repeat(256);

const [module, url, seconds] = process.argv.slice(2);
const { connect, Etcd3 } = await import(module);
const client = Etcd3 ? new Etcd3({ hosts: url }) : connect(url);
const get = Etcd3 ? () => client.get(KEY).string() : async () => (await client.get(KEY)).text();

async function rateDuring(durationMs) {
  const startMs = performance.now();
  let count = 0;
  await Promise.all(Array.from({ length: OPEN_CALLS }, async () => {
    for (; performance.now() < startMs + durationMs; count++) {
      if (await get() !== VALUE) throw new Error("a get has returned a wrong value");
    }
  }));
  return 1000 * count / (performance.now() - startMs);
}

await (Etcd3 ? client.put(KEY).value(VALUE) : client.put(KEY, VALUE));
// A warm-up for the JIT compilers of both processes.
await rateDuring(2000 * seconds);
console.log(`${await rateDuring(1000 * seconds)}`);
await client.close();
