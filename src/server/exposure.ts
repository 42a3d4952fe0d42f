/**
 * Keeps a start from exposing data that has not been exposed before. A member that already runs with a mistake starts as
 * before, because an upgrade must not stop it.
 */

import { isLoopbackEndpoint } from "../base/addresses.ts";
import { type Config, ConfigError } from "../config/mod.ts";
import { type Disk, DiskError } from "../io/disk.ts";
import type { Logger } from "../io/log.ts";
import { type Exposure, readExposure, type StoredAccess, writeExposure } from "../member/mod.ts";
import { Wal } from "../storage/wal/mod.ts";

/** Throws a ConfigError if a slip leaves a protection without effect, unless the member already runs that way. */
export async function refuseLostProtections(disk: Disk, { lostProtections, dataDir, walDir }: Config): Promise<void> {
  if (lostProtections.length === 0) return;
  const recorded = await readExposure(disk, dataDir);
  // Without a record, etcd or an earlier release has written the WAL, and may have run with these settings.
  if (recorded === undefined && await Wal.exists(disk, walDir)) return;
  const lost = lostProtections.find(({ flag }) => !recorded?.lostProtections.includes(flag));
  if (lost !== undefined) throw new ConfigError(lost.problem);
}

export interface ExposureParts {
  readonly disk: Disk;
  readonly log: Logger;
  readonly config: Config;
  /** Throws if data without authentication must not be served on the client URLs. */
  readonly checkOpenData: () => void;
}

const isOnNetwork = (url: string): boolean => !isLoopbackEndpoint(url);

/** Throws if this start would be the first to open the data to the network. Otherwise records how it exposes the data. */
export async function admitExposure(parts: ExposureParts, data: StoredAccess): Promise<void> {
  const { disk, log, config, checkOpenData } = parts;
  const recorded = await readExposure(disk, config.dataDir);
  const hasServedNetwork = recorded?.hasServedNetwork || data.clientUrls.some(isOnNetwork);
  // The image listens on the network but advertises localhost, so only a record tells its data from a local member's.
  const seemsUpgraded = recorded === undefined &&
    config.advertiseClientUrls.some(({ text }) => data.clientUrls.includes(text));
  if (data.isResumed && !data.isAuthEnabled && !hasServedNetwork && !seemsUpgraded) checkOpenData();
  const exposure: Exposure = {
    lostProtections: config.lostProtections.map(({ flag }) => flag),
    hasServedNetwork: hasServedNetwork || config.listenClientUrls.some(({ text }) => isOnNetwork(text)),
  };
  if (JSON.stringify(exposure) === JSON.stringify(recorded)) return;
  try {
    await writeExposure(disk, config.dataDir, exposure);
  } catch (error) {
    // A member must start on a full disk, so that its keys can be deleted.
    if (!(error instanceof DiskError)) throw error;
    log.warn("cannot record how the data is exposed; the next start tries again", { error });
  }
}
