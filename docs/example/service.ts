/** A service that registers itself, and follows its feature flags. Its argument is the URL of a member. */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import process from "node:process";
import { connect } from "keelson/grpc";
import { Flag } from "./schemas.ts";

const etcd = connect(process.argv[2]);
// A typo in a flag is logged, and the flag keeps its last good value.
const flags = await etcd.view("flags/", Flag).observe({ onError: (error) => console.error(error.message) });

const server = createServer((_request, response) => {
  const greeting = flags.get("french")?.isOn ? "Bonjour" : "Hello";
  response.setHeader("access-control-allow-origin", "*");
  response.end(flags.get("shout")?.isOn ? `${greeting.toUpperCase()}!` : greeting);
});
await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));

const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
await etcd.register(`services/greeter/${process.pid}`, JSON.stringify({ url }));

// Closing the client deletes the registration at once, and then ends the loop.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => etcd.close());
for await (const now of flags) {
  console.log(`flags that are on: ${[...now.keys()].filter((name) => now.get(name)!.isOn)}`);
}
server.close();
server.closeAllConnections();
