/** Disks and files that pass everything on to another one. A wrapper spreads them and overrides what it changes. */
import type { Disk, File } from "./disk.ts";

export function forwardedDisk(disk: Disk): Disk {
  return {
    open: (path, options) => disk.open(path, options),
    list: (path) => disk.list(path),
    stat: (path) => disk.stat(path),
    space: (path) => disk.space(path),
    makeDirectory: (path) => disk.makeDirectory(path),
    rename: (from, to) => disk.rename(from, to),
    link: (from, to) => disk.link(from, to),
    remove: (path) => disk.remove(path),
    removeDirectory: (path) => disk.removeDirectory(path),
    syncDirectory: (path) => disk.syncDirectory(path),
  };
}

export function forwardedFile(file: File): File {
  return {
    path: file.path,
    onRenamed(this: { path: string }, path) {
      this.path = path;
      file.onRenamed?.(path);
    },
    read: (target, position) => file.read(target, position),
    readNow: (target, position) => file.readNow(target, position),
    readCached: (target, position) => file.readCached(target, position),
    readLater: (target, position) => file.readLater(target, position),
    readUncached: file.readUncached?.bind(file),
    advise: file.advise?.bind(file),
    write: (data, position) => file.write(data, position),
    syncData: () => file.syncData(),
    writeDurable: (data, position) => file.writeDurable(data, position),
    allocate: (size) => file.allocate(size),
    truncate: (size) => file.truncate(size),
    size: () => file.size(),
    tryLock: () => file.tryLock(),
    close: () => file.close(),
    discard: file.discard?.bind(file),
  };
}
