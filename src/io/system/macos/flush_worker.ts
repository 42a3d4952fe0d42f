/** The thread of a `DriveFlusher`: takes descriptors, and responds to each with an errno. */
import { parentPort, workerData } from "node:worker_threads";
import { addressReader, openLibrary } from "../library.ts";

/** F_FULLFSYNC */
const FULL_SYNC = 51;

const loading = Promise.all([
  openLibrary(workerData, { fcntl: [["i32", "i32"], "i32"], __error: [[], "ptr"] }),
  addressReader(),
]);

parentPort!.on("message", async (fd: number) => {
  const [{ fcntl, __error }, readNumber] = await loading;
  parentPort!.postMessage(fcntl(fd, FULL_SYNC) === -1 ? readNumber(__error()) : 0);
});
