/** Finds other clusters in the archive that would keep empty members from restoring this archiver's timeline. */

import { chooseTimeline } from "../../cluster/autopilot/mod.ts";
import type { Archive } from "../archive.ts";
import { summarizeTimelines, unrelatedTo } from "../summary.ts";
import type { Timeline } from "../timeline.ts";

/** The result is reused for this many checks unless the timelines change, as it costs several requests per timeline. */
const LOOKS_PER_JUDGMENT = 5;

type Judgment = Pick<Rivals, "clusterIds" | "unrelatedFolders">;
const NO_RIVALS: Judgment = { clusterIds: [], unrelatedFolders: [] };

export class Rivals {
  /** The IDs of the other conflicting clusters. A clone of this cluster appears under this cluster's own ID. */
  clusterIds: readonly string[] = [];
  /** The folders of the timelines with keys that are unrelated to this one, so that a restore refuses to choose. */
  unrelatedFolders: readonly string[] = [];
  readonly #archive: Archive;
  #judged = "";
  #lookCount = 0;

  constructor(archive: Archive) {
    this.#archive = archive;
  }

  /** Updates both lists. `peerUrls` are those of the cluster that writes the timeline `own`. */
  async look(own: Timeline, peerUrls: readonly string[]): Promise<void> {
    // A pointer shows a new timeline. Only a listing shows that a rival was removed, which should end the warning soon.
    const listed = this.clusterIds.length + this.unrelatedFolders.length > 0
      ? await this.#archive.timelines()
      : undefined;
    const folders = listed?.map(({ name }) => name.folder) ?? [];
    const situation = [own.name.folder, await this.#archive.registeredCount(), ...folders].join();
    if (situation === this.#judged && ++this.#lookCount < LOOKS_PER_JUDGMENT) return;
    const isShared = (listed ?? await this.#archive.timelines()).length > 1;
    const { clusterIds, unrelatedFolders } = isShared ? await this.#judge(own, peerUrls) : NO_RIVALS;
    this.clusterIds = clusterIds;
    this.unrelatedFolders = unrelatedFolders;
    this.#judged = situation;
    this.#lookCount = 0;
  }

  async #judge({ name }: Timeline, peerUrls: readonly string[]): Promise<Judgment> {
    const timelines = await summarizeTimelines(this.#archive);
    const choice = chooseTimeline(timelines, peerUrls);
    const own = timelines.find(({ id, history }) => id === name.id && history.clusterId === name.cluster);
    const unrelated = own === undefined ? [] : unrelatedTo(own, timelines);
    const unrelatedFolders = (await this.#archive.timelines()).map(({ name }) => name)
      .filter(({ id, cluster }) => unrelated.some((one) => one.id === id && one.history.clusterId === cluster))
      .map(({ folder }) => folder);
    if (choice === own) return { clusterIds: [], unrelatedFolders };
    const others = (Array.isArray(choice) ? choice : [choice.history.clusterId]).filter((id) => id !== name.cluster);
    const clusterIds = (others.length > 0 ? others : [name.cluster])
      .filter((id) => !unrelated.some(({ history }) => history.clusterId === id));
    return { clusterIds, unrelatedFolders };
  }
}
