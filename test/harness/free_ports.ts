/**
 * Ports for a process that a test starts later, or starts again. They lie below the range from which the kernel assigns
 * ports, so no other socket takes one by chance in between. Test processes that run at the same time draw from different
 * blocks: a process owns a block by listening on its first port.
 */
import { createServer, type Server } from "node:net";

const FIRST_PORT = 13_000;
const BLOCK_SIZE = 50;
const BLOCK_COUNT = 140;

let nextBlock = 0;
const unused: number[] = [];

/** No port is returned twice. They come from one block, because a member may derive one port from the next. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    while (unused.length === 0) {
      ports.length = 0;
      await claimBlock();
    }
    const port = unused.shift()!;
    const probe = await listen(port);
    if (probe === undefined) continue;
    await new Promise((resolve) => probe.close(resolve));
    ports.push(port);
  }
  return ports;
}

async function claimBlock(): Promise<void> {
  if (nextBlock === BLOCK_COUNT) throw new Error("all blocks of test ports are in use");
  const first = FIRST_PORT + BLOCK_SIZE * nextBlock++;
  const claim = await listen(first);
  if (claim === undefined) return;
  claim.unref();
  for (let port = first + 1; port < first + BLOCK_SIZE; port++) unused.push(port);
}

function listen(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(undefined));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}
