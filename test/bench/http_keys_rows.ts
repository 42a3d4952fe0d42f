/** A GET of a key over plain HTTP beside the JSON gateway's range of it, on one server. etcd has only the latter. */
import { bound, cpu, type Group, type Row } from "./definitions.ts";
import { withCpu } from "./measure.ts";

export const HTTP_KEYS_ROWS: Row[] = [{
  name: "http-get",
  title: "get over HTTP/1.1, 20 clients",
  figures: {
    plain: { ...cpu(), title: "server CPU per GET of /kv" },
    gateway: { ...cpu(), title: "per range of the gateway" },
    ratio: { title: "GET, of the range", unit: "x", digits: 2, bar: bound(1) },
  },
}];

const CLIENTS = 20;
/** The number of pairs of measurements. Their order alternates, and they follow one pair that is not counted. */
const PAIRS = 4;
const VALUE = "v".repeat(256);

export const HTTP_KEYS_GROUPS: Group[] = [{
  rows: ["http-get"],
  once: false,
  isOursAlone: true,
  flags: async () => ["--http-keys"],
  async run(server, { singleTotal: total }) {
    await fetch(`${server.url}/kv/app/theme`, { method: "PUT", body: VALUE });
    const range = { method: "POST", body: JSON.stringify({ key: btoa("app/theme") }) };
    const ways = {
      plain: async () => await (await fetch(`${server.url}/kv/app/theme`)).text() === VALUE,
      gateway: async () => (await (await fetch(`${server.url}/v3/kv/range`, range)).text()).includes(btoa(VALUE)),
    };
    const load = async (read: () => Promise<boolean>) => {
      await Promise.all(Array.from({ length: CLIENTS }, async () => {
        for (let i = 0; i < total / CLIENTS; i++) if (!await read()) throw new Error("a response lacks the value");
      }));
      return {};
    };
    const means = { plain: 0, gateway: 0 };
    for (let pair = 0; pair <= PAIRS; pair++) {
      for (const way of pair % 2 === 0 ? ["plain", "gateway"] as const : ["gateway", "plain"] as const) {
        const { cpu } = await withCpu(server, total, () => load(ways[way]));
        if (pair > 0) means[way] += cpu / PAIRS;
      }
    }
    return { "http-get": { ...means, ratio: means.plain / means.gateway } };
  },
}];
