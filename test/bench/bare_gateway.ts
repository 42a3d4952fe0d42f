/**
 * A minimal server that shows the least that a fan-out costs in Bun: each put is encoded once and written to every
 * connection. It has no store, no parser and no limits, and assumes that each request arrives in one read. Its
 * arguments are the port, and a folder with certificates for TLS on that port plus 2.
 */
import { join } from "node:path";
import process from "node:process";

const [port, directory] = process.argv.slice(2);
const watchers = new Set<Bun.Socket<unknown>>();

const socket: Bun.SocketHandler<unknown> = {
  data(client, bytes) {
    const [head, body] = bytes.toString().split("\r\n\r\n");
    if (head.startsWith("POST /v3/watch")) {
      watchers.add(client);
      client.write(body.replaceAll("create_request", "created"));
      return;
    }
    const kv = JSON.parse(body);
    const header = { cluster_id: "1".repeat(20), member_id: "1".repeat(20), revision: "1" };
    const line = Buffer.from(JSON.stringify({ result: { header, events: [{ kv }] } }));
    if (atob(kv.key).startsWith("app/")) { for (const watcher of watchers) watcher.write(line); }
    client.write("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
  },
};

const tls = { cert: Bun.file(join(directory, "server.crt")), key: Bun.file(join(directory, "server.key")) };
Bun.listen({ hostname: "127.0.0.1", port: Number(port) + 2, socket, tls });
Bun.listen({ hostname: "127.0.0.1", port: Number(port), socket });
console.log(process.pid);
