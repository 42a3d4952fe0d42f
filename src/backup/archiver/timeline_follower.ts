/**
 * Watches timelines that other archivers write. It compares names and indexes, so no clock of another machine matters.
 */

import { unlessDamaged } from "../error.ts";
import { parseManifestName } from "../names.ts";
import type { Timeline } from "../timeline.ts";

export class TimelineFollower {
  folder = "";
  /** The name of the last log object, which changes with every chunk and heartbeat. */
  lastName = "";
  /** The index of the last archived entry. */
  index = 0;
  /**
   * The log index at the newest restorable time. It can lag `index`, because an archived entry can be restored by time
   * only if its archiver has also polled the member.
   */
  restorableIndex = 0;

  /** Reads the timeline's new end. For the same timeline as before, it takes at most two requests. */
  async follow(timeline: Timeline): Promise<void> {
    if (timeline.name.folder !== this.folder) {
      const bases = (await timeline.list("base/")).flatMap(({ name }) => parseManifestName(name) ?? []);
      this.index = this.restorableIndex = bases.at(-1)?.index ?? 0;
      this.lastName = "";
      this.folder = timeline.name.folder;
    }
    const found = await (this.lastName === "" ? timeline.log(this.index) : timeline.logAfter(this.lastName));
    this.lastName = found.lastName || this.lastName;
    this.index = found.chunks.reduce((index, { last }) => Math.max(index, last), this.index);
    const chunk = found.chunks.at(-1);
    const head = chunk && await unlessDamaged(timeline.readHead(chunk));
    this.restorableIndex = Math.max(this.restorableIndex, head?.current[0] ?? 0, found.heartbeats.at(-1)?.last ?? 0);
  }
}
