import { utf8 } from "../../base/bytes.ts";
import { EAGAIN, loadLibc } from "./libc.ts";

const SOCKET = "/run/systemd/journal/socket";

/** Sends an entry; false if the journal does not take it at once. No value may contain a line break. */
export type SendToJournal = (fields: Readonly<Record<string, string | number>>) => boolean;

/** Rejects if systemd's journal is not running. Tests pass their own `socket`. */
export async function openJournal(socket = SOCKET): Promise<SendToJournal> {
  const libc = await loadLibc();
  if (libc === undefined) throw new Error("can't find journal: this system has no libc that is known");
  const send: SendToJournal = (fields) => {
    const text = Object.entries(fields).map(([name, value]) => `${name}=${value}\n`).join("");
    return libc.trySendToUnixSocket(socket, utf8(text)) === 0;
  };
  // Send an empty entry to test whether journald is listening. It ignores entries without fields.
  if (![0, EAGAIN].includes(libc.trySendToUnixSocket(socket, utf8("")))) {
    throw new Error(`can't find journal (nothing is listening on ${socket})`);
  }
  return send;
}
