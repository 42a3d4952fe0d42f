/** Takes an accepted connection out of this thread's event loop, and ends one that another thread has. */

import { closeSync, fstatSync } from "node:fs";
import type { DetachedConnection } from "../../net.ts";
import { descriptorOf, duplicate, shutDown } from "./bun_options.ts";
import { NO_OWNER, type Socket } from "./bun_stream.ts";

/**
 * Implements `Detach`. The client notices nothing, since the connection stays open through a second descriptor. `head`
 * is the input that has already been read.
 */
export function detach(socket: Socket, remoteAddress: string, head?: Uint8Array): DetachedConnection | undefined {
  const descriptor = duplicate(descriptorOf(socket));
  if (descriptor === undefined) return undefined;
  socket.data = NO_OWNER;
  socket.close();
  return { descriptor, inode: fstatSync(descriptor).ino, remoteAddress, head };
}

/**
 * Ends a connection that another thread has adopted, without that thread's help. The thread may close the descriptor at
 * any moment, and the system may reuse it. So this function first takes a copy, and checks that it is the same socket.
 */
export function interruptConnection({ descriptor, inode }: DetachedConnection): void {
  const copy = duplicate(descriptor);
  if (copy === undefined) return;
  const found = fstatSync(copy);
  if (found.isSocket() && found.ino === inode) shutDown(copy);
  closeSync(copy);
}
