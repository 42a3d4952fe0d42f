/** The rows of a member that speaks TLS with clients who show certificates. */
import { join } from "node:path";
import { clientTlsFlags, serverTlsFlags, writeCertificates } from "./certificates.ts";
import { atLeast, atMost, cpu, type Group, latency, type Row, throughput } from "./definitions.ts";
import { benchmark, type Figures, load, withCpu } from "./measure.ts";

const CLIENTS = ["--clients", "100", "--conns", "10"];
const SHAPE = ["--val-size", "256", "--key-space-size", "100000"];
const CONNECTIONS = 1000;

export const TLS_ROWS: Row[] = [
  {
    name: "tls-put",
    title: "put over mutual TLS, 100 clients",
    figures: { throughput: throughput(atLeast(1.7)), cpu: cpu(atMost(0.45)), p99: latency("p99", atMost(1)) },
  },
  {
    name: "tls-range",
    title: "linearizable range over mutual TLS",
    figures: { throughput: throughput(atLeast(1.7)), cpu: cpu(atMost(0.45)), p99: latency("p99") },
  },
  {
    name: "tls-connections",
    title: "new connections with certificates",
    figures: { throughput: throughput(atLeast(1)), cpu: cpu(), p99: latency("p99") },
  },
];

export const TLS_GROUPS: Group[] = [{
  rows: ["tls-put", "tls-range", "tls-connections"],
  once: false,
  async flags(directory, port) {
    await writeCertificates(directory);
    return [
      ...["--listen-client-urls", `http://127.0.0.1:${port},https://127.0.0.1:${port + 2}`],
      ...serverTlsFlags(directory),
    ];
  },
  async run(server, scale, wanted) {
    const figures: Record<string, Figures> = {};
    const directory = join(server.dataDirectory, "..");
    const port = Number(server.endpoint.split(":")[1]) + 2;
    const target = { endpoint: `https://127.0.0.1:${port}` };
    const tls = clientTlsFlags(directory);
    await benchmark(target, [...tls, ...CLIENTS, "put", ...SHAPE, "--total", String(scale.warmUpTotal)]);
    if (wanted("tls-put")) {
      const put = [...tls, ...CLIENTS, "put", ...SHAPE, "--total", String(scale.putTotal)];
      figures["tls-put"] = await withCpu(server, scale.putTotal, () => benchmark(target, put));
    }
    if (wanted("tls-range")) {
      const range = [
        ...tls,
        ...CLIENTS,
        "range",
        "00000000",
        "--consistency",
        "l",
        "--total",
        String(scale.rangeTotal),
      ];
      figures["tls-range"] = await withCpu(server, scale.rangeTotal, () => benchmark(target, range));
    }
    if (wanted("tls-connections")) {
      figures["tls-connections"] = await withCpu(server, CONNECTIONS, async () => {
        const options = ["--total", String(CONNECTIONS), "--certificates", directory];
        const r = await load({ endpoint: `127.0.0.1:${port}` }, "connections", options);
        return { throughput: r.perSecond, p99: r.p99Ms };
      });
    }
    return figures;
  },
}];
