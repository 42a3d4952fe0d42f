/** The thread that parses one large users file. Its result, or the message of its error, is its only message. */
import { parentPort, workerData } from "node:worker_threads";
import { parseUsers } from "./users_format.ts";

try {
  parentPort!.postMessage(parseUsers(workerData as string));
} catch (error) {
  parentPort!.postMessage((error as Error).message);
}
