/** Watches timelines that other archivers write. It compares names of objects, so no clock of another machine matters. */

import { parseManifestName } from "../names.ts";
import type { Timeline } from "../timeline.ts";

export class TimelineEnd {
  folder = "";
  /** Changes with every chunk and heartbeat. */
  lastName = "";
  /** The last entry. */
  index = 0;

  /** One request, however large the timeline is, unless it is another one than before. */
  async follow(timeline: Timeline): Promise<void> {
    if (timeline.name.folder !== this.folder) {
      const bases = (await timeline.list("base/")).flatMap(({ name }) => parseManifestName(name) ?? []);
      this.index = bases.at(-1)?.index ?? 0;
      this.lastName = "";
      this.folder = timeline.name.folder;
    }
    const found = await (this.lastName === "" ? timeline.log(this.index) : timeline.logAfter(this.lastName));
    this.lastName = found.lastName || this.lastName;
    this.index = found.chunks.reduce((index, { last }) => Math.max(index, last), this.index);
  }
}
