/** The row of a member that speaks TLS with clients who show certificates. */
import { join } from "node:path";
import { clientTlsFlags, serverTlsFlags, writeCertificates } from "../interop/cluster/certificates.ts";
import { atLeast, cpu, type Group, latency, type Row, throughput } from "./definitions.ts";
import { benchmark, load, withCpu } from "./measure.ts";

const CLIENTS = ["--clients", "100", "--conns", "10"];
const SHAPE = ["--val-size", "256", "--key-space-size", "100000"];
const CONNECTIONS = 1000;

export const TLS_ROWS: Row[] = [
  {
    name: "tls-connections",
    title: "new connections with certificates",
    figures: { throughput: throughput(atLeast(1)), cpu: cpu(), p99: latency("p99") },
  },
];

export const TLS_GROUPS: Group[] = [{
  rows: ["tls-connections"],
  once: false,
  async flags(directory, port) {
    await writeCertificates(directory);
    return [
      ...["--listen-client-urls", `http://127.0.0.1:${port},https://127.0.0.1:${port + 2}`],
      ...["--listen-client-http-urls", `http://127.0.0.1:${port + 3}`],
      ...serverTlsFlags(directory),
    ];
  },
  async run(server, scale) {
    const directory = join(server.dataDirectory, "..");
    const port = Number(server.endpoint.split(":")[1]) + 2;
    const target = { endpoint: `https://127.0.0.1:${port}` };
    const tls = clientTlsFlags(directory);
    await benchmark(target, [...tls, ...CLIENTS, "put", ...SHAPE, "--total", String(scale.warmUpTotal)]);
    const figures = await withCpu(server, CONNECTIONS, async () => {
      const options = ["--total", String(CONNECTIONS), "--certificates", directory];
      const r = await load({ endpoint: `127.0.0.1:${port}` }, "connections", options);
      return { throughput: r.perSecond, p99: r.p99Ms };
    });
    return { "tls-connections": figures };
  },
}];
