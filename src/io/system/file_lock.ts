/**
 * Locks a file against Keelson and against etcd, which takes flock on its database and an open file description (OFD)
 * lock on its WAL. On a local file system neither kind sees the other, so we take both.
 *
 * On SMB both become the server's byte-range locks (flock(2), "CIFS details"). They then collide with each other, and
 * deny reads and writes of their range through any other descriptor, such as the backup's. So there we hold one lock,
 * on a range that is beyond all data but within etcd's locks.
 *
 * SMB shares, such as Azure Files, are tested only against emulated locks.
 */

import { EACCES, EAGAIN, type Libc, UNSUPPORTED } from "./libc.ts";

const BEYOND_DATA = 1n << 62n;

/**
 * The result of locking a file. With "advisory" or "mandatory" the lock is held, and with "mandatory" the file system
 * also enforces it. "busy" means that the file is already locked. A number is an errno.
 */
export type LockOutcome = "advisory" | "mandatory" | "busy" | number;

/** If locking fails, the caller must close the descriptor, which releases any lock that was partly taken. */
export function lockFile(libc: Libc, fd: number): LockOutcome {
  const flock = libc.flock(fd, "lock");
  if (flock !== 0) return failureOf(flock);
  const description = libc.lockDescription(fd, 0n);
  if (description === 0 || UNSUPPORTED.includes(description)) return "advisory";
  if (failureOf(description) !== "busy") return description;
  // Either another process holds the OFD lock, or this is SMB and our own flock conflicts with it. Retry without flock.
  libc.flock(fd, "unlock");
  const single = libc.lockDescription(fd, BEYOND_DATA);
  if (single !== 0) return failureOf(single);
  // On SMB, flock fails here. If it succeeds, the file system is local, and the other process has just exited.
  return libc.flock(fd, "lock") === 0 ? "advisory" : "mandatory";
}

function failureOf(errno: number): LockOutcome {
  return errno === EAGAIN || errno === EACCES ? "busy" : errno;
}
