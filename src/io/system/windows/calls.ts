/** The system calls of Windows that a member needs and node:fs does not make. */
import { Buffer } from "node:buffer";
import { constants } from "node:os";
import { toNamespacedPath } from "node:path";
import { openLibrary } from "../library.ts";

export interface WindowsCalls {
  /** Locks the file until it is closed. Returns an errno: 0 for success, EAGAIN if another handle holds the lock. */
  lock(fd: number): number;
  /** Renames as POSIX does, also over a file that is open. False if that fails, as it does on FAT, SMB and Wine. */
  replaceOpen(from: string, to: string): boolean;
}

/** LOCKFILE_EXCLUSIVE_LOCK | LOCKFILE_FAIL_IMMEDIATELY */
const LOCK_NOW = 2 | 1;
/**
 * No other handle can read a locked range, so the lock is on the last possible byte. etcd locks its database there too.
 */
const LOCKED_OFFSET = 2n ** 64n - 1n;
const ERROR_LOCK_VIOLATION = 33;

/** DELETE | SYNCHRONIZE */
const RENAME_ACCESS = 0x10000 | 0x100000;
/** FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE, as node:fs opens every file. */
const SHARE_ALL = 7;
const OPEN_EXISTING = 3;
const INVALID_HANDLE = -1;
/** FileRenameInfoEx */
const RENAME_INFO = 22;
/** FILE_RENAME_REPLACE_IF_EXISTS | FILE_RENAME_POSIX_SEMANTICS */
const REPLACE_AS_POSIX = 1 | 2;

/** Rejects if the runtime does not export libuv, which is needed to convert file descriptors to Windows handles. */
export async function openWindowsCalls(): Promise<WindowsCalls> {
  const { uv_get_osfhandle } = await openLibrary(process.execPath, { uv_get_osfhandle: [["i32"], "i64"] });
  const kernel = await openLibrary("kernel32.dll", {
    LockFileEx: [["i64", "u32", "u32", "u32", "u32", "ptr"], "i32"],
    CreateFileW: [["ptr", "u32", "u32", "u64", "u32", "u32", "i64"], "i64"],
    SetFileInformationByHandle: [["i64", "i32", "ptr", "u32"], "i32"],
    CloseHandle: [["i64"], "i32"],
    GetLastError: [[], "u32"],
  });
  return {
    lock(fd) {
      // struct OVERLAPPED: two words reserved for the system, the file offset, and an event handle.
      const overlapped = new Uint8Array(BigUint64Array.of(0n, 0n, LOCKED_OFFSET, 0n).buffer);
      if (kernel.LockFileEx(uv_get_osfhandle(fd), LOCK_NOW, 0, 1, 0, overlapped) !== 0) return 0;
      return kernel.GetLastError() === ERROR_LOCK_VIOLATION ? constants.errno.EAGAIN : constants.errno.ENOLCK;
    },
    replaceOpen(from, to) {
      const handle = kernel.CreateFileW(widePath(from), RENAME_ACCESS, SHARE_ALL, 0n, OPEN_EXISTING, 0, 0n);
      if (Number(handle) === INVALID_HANDLE) return false;
      // FILE_RENAME_INFO has 24 bytes: the flags at offset 0, a directory handle at 8, the name's size without its
      // terminator at 16, and the name from 20 on.
      const name = widePath(to);
      const info = Buffer.alloc(24 + name.length);
      info.writeUInt32LE(REPLACE_AS_POSIX, 0);
      info.writeUInt32LE(name.length - 2, 16);
      info.set(name, 20);
      const isRenamed = kernel.SetFileInformationByHandle(handle, RENAME_INFO, info, info.length) !== 0;
      kernel.CloseHandle(handle);
      return isRenamed;
    },
  };
}

/** Encodes a path as absolute UTF-16, in the form that is exempt from the limit of 260 characters. */
function widePath(path: string): Uint8Array {
  return Buffer.from(`${toNamespacedPath(path)}\0`, "utf16le");
}
