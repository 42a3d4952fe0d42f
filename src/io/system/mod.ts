/**
 * The real machine behind the interfaces of `io`: disk, network, clock, entropy, digests. It uses `node:*`, Bun and
 * libc on behalf of the deterministic layers, and runs on both Bun and Deno. It knows nothing of what is stored or
 * sent, or when.
 *
 * Invariants
 * 1. A failed operation is a DiskError with the system's code; nothing is retried after a failed sync.
 * 2. No file is ever sparse: space is allocated, or written with zeros where the file system cannot.
 * 3. A stalling disk does not stall the event loop: reads, writes and syncs run on the thread pool. Only `readNow`,
 *    `advise`, `allocate` and `tryLock` do not. Slow reads of values cannot occupy the whole pool (`read_threads`).
 * 4. A client's input stays in the kernel while its stream is paused or has no listener. A listener is never called
 *    from inside a call to its stream.
 * 5. Whatever is thrown and not caught, in a listener, a timer or a promise, ends the process (`endOnFault`).
 *
 * Read: library, cached_read, macos/, windows/, libc, crc32c, init_daemon, journal, read_threads,
 * file_lock, disk_error, direct_read, gradual_free, disk, paths, net/, clock, entropy, crypto, threads,
 * password_worker, passwords, faults, zstd, stream_writer, memory, process_limits, descriptor_limit, loader/,
 * inherited/, own_command, signal_actions, posix_spawn.
 */
export { systemClock } from "./clock/mod.ts";
export { systemCrypto } from "./crypto.ts";
export { borrowFile, CAN_RENAME_BUSY_DIRECTORY, EXCHANGE_SUFFIX, exchangeNames, spaceOf, systemDisk } from "./disk.ts";
export { diskError } from "./disk_error.ts";
export { systemEntropy } from "./entropy.ts";
export { endOnFault } from "./faults.ts";
export { notifyInitDaemon } from "./init_daemon.ts";
export { type Libc, loadLibc } from "./libc.ts";
export { dropStartupCode, forbidCoreDumps, lockMemory, prefault, residentSize } from "./memory.ts";
export { cpuLimit, memoryLimit, readOrEmpty, reservableSize, spareTaskCount } from "./process_limits.ts";
export { inheritedDescriptors, inheritedOpenFilesLimit } from "./inherited/mod.ts";
export { type Ending, type Inheritance, posixSpawn, type Started } from "./posix_spawn.ts";
export { ignoredAmong, ignoresSignal, keepExitStatuses, setSignalAction } from "./signal_actions.ts";
export { openJournal, type SendToJournal } from "./journal.ts";
export {
  adoptConnection,
  bunNetwork,
  CAN_PASS_CONNECTIONS,
  interruptConnection,
  loadSocketOptions,
  nodeNetwork,
  systemNetwork,
} from "./net/mod.ts";
export {
  canonicalPath,
  copyOwner,
  copyOwnerAndMode,
  danglingLinkOn,
  isWritableDirectory,
  pathWithin,
  privateListenUrl,
} from "./paths.ts";
export { passwordThreadsMax, SystemPasswords } from "./passwords.ts";
export { StreamWriter } from "./stream_writer.ts";
export { ownThreadId, systemWaker, threadCpuSeconds, threadUrl } from "./threads.ts";
export { descriptorLimit } from "./descriptor_limit.ts";
export { IS_AOT, ownCommand, typedClientCommand, typedCommand, type TypedFlags, typedWord } from "./own_command.ts";
export { backgroundZstd } from "./zstd.ts";
export { CRC32C_LIBRARY_FILE, installCrc32cLibrary } from "./crc32c.ts";
export { requireExecutableMemory } from "./library.ts";
