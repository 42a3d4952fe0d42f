/** A server that accepts nothing until it is resumed. Once its queue is full, a dial to it hangs as to a dead machine. */
import { readdirSync } from "node:fs";

const SCRIPT = `
  const { createServer } = require("node:net");
  let open = 0;
  const server = createServer((socket) => {
    open++;
    socket.resume().on("error", () => {}).on("close", () => open--);
  });
  server.listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => {
    setTimeout(() => {
      require("node:fs").writeSync(1, String(server.address().port));
      require("node:fs").readSync(0, new Uint8Array(1));
      setTimeout(() => console.log(open), 1500);
    }, 10);
  });
`;

export async function startStalledServer() {
  const child = Bun.spawn([process.execPath, "-e", SCRIPT], { stdin: "pipe", stdout: "pipe" });
  const lines = child.stdout.pipeThrough(new TextDecoderStream()).getReader();
  return {
    port: Number((await lines.read()).value),
    /** Resolves to the number of connections that are open a moment later. */
    async resume() {
      child.stdin.write("x");
      await child.stdin.flush();
      return Number((await lines.read()).value);
    },
    stop: () => child.kill(),
  };
}

export function descriptorCount() {
  return readdirSync("/dev/fd").length;
}
