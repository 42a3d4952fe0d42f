/** Sockets of clients that speak no protocol properly. */
import { createConnection, type Socket } from "node:net";

/** Runs `count` times, at most `limit` at once. */
export async function together(count: number, run: (i: number) => Promise<void>, limit = count): Promise<void> {
  let next = 0;
  const work = async () => {
    while (next < count) await run(next++);
  };
  await Promise.all(Array.from({ length: Math.min(limit, count) }, work));
}

export async function rawSocket(port: number): Promise<Socket> {
  const socket = createConnection({ port, host: "127.0.0.1", noDelay: true });
  await new Promise<void>((resolve, reject) => {
    socket.once("connect", resolve);
    socket.once("error", reject);
  });
  socket.on("error", () => {});
  socket.resume();
  return socket;
}
