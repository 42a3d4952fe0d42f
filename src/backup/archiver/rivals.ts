/** Finds other clusters in the archive that would keep empty members from restoring this archiver's timeline. */

import { chooseTimeline } from "../../cluster/autopilot/mod.ts";
import type { Archive } from "../archive.ts";
import { summarizeTimelines, unrelatedTo } from "../summary.ts";
import type { Timeline } from "../timeline.ts";

/** The result is reused for this many checks unless the timelines change, as it costs several requests per timeline. */
const LOOKS_PER_JUDGMENT = 5;

export class Rivals {
  /** The IDs of the conflicting clusters. A clone of this cluster appears under this cluster's own ID. */
  clusterIds: readonly string[] = [];
  readonly #archive: Archive;
  #judged = "";
  #lookCount = 0;

  constructor(archive: Archive) {
    this.#archive = archive;
  }

  /** Updates `clusterIds`. `peerUrls` are those of the cluster that writes the timeline `own`. */
  async look(own: Timeline, peerUrls: readonly string[]): Promise<void> {
    // A pointer shows a new timeline. Only a listing shows that a rival was removed, which should end the warning soon.
    const listed = this.clusterIds.length > 0 ? await this.#archive.timelines() : undefined;
    const folders = listed?.map(({ name }) => name.folder) ?? [];
    const situation = [own.name.folder, await this.#archive.registeredCount(), ...folders].join();
    if (situation === this.#judged && ++this.#lookCount < LOOKS_PER_JUDGMENT) return;
    this.clusterIds = (listed ?? await this.#archive.timelines()).length > 1 ? await this.#judge(own, peerUrls) : [];
    this.#judged = situation;
    this.#lookCount = 0;
  }

  async #judge({ name }: Timeline, peerUrls: readonly string[]): Promise<string[]> {
    const timelines = await summarizeTimelines(this.#archive);
    const choice = chooseTimeline(timelines, peerUrls);
    const own = timelines.find(({ id, history }) => id === name.id && history.clusterId === name.cluster);
    if (choice === own) return [...new Set(unrelatedTo(own, timelines).map(({ history }) => history.clusterId))];
    const others = (Array.isArray(choice) ? choice : [choice.history.clusterId]).filter((id) => id !== name.cluster);
    return others.length > 0 ? others : [name.cluster];
  }
}
