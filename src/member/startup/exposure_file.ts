/**
 * `member/exposure`: how unprotected the data has already been served, as one line of JSON (frozen). A start refuses to
 * expose it further by mistake, but never refuses what is recorded here. etcd and 0.10.0 neither read nor write the file.
 */
import type { Disk } from "../../io/disk.ts";
import { readJsonFile, writeJsonFile } from "../integrity/mod.ts";

const NAME = "exposure";

export interface Exposure {
  /** The flags of the protections that a slip in the settings has left without effect. */
  readonly lostProtections: readonly string[];
  /** Whether the cluster has served clients on a network address. */
  readonly hasServedNetwork: boolean;
}

/** Returns undefined if the file is missing or damaged. Rejects with DiskError. */
export async function readExposure(disk: Disk, dataDirectory: string): Promise<Exposure | undefined> {
  const { lostProtections, hasServedNetwork } = await readJsonFile(disk, `${dataDirectory}/member/${NAME}`) ?? {};
  if (!Array.isArray(lostProtections)) return undefined;
  return { lostProtections: lostProtections.map(String), hasServedNetwork: hasServedNetwork === true };
}

/** Rejects with DiskError. */
export function writeExposure(disk: Disk, dataDirectory: string, exposure: Exposure): Promise<void> {
  return writeJsonFile(disk, `${dataDirectory}/member`, NAME, exposure);
}
