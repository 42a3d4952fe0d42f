/** The writes of a trial with a backup, and what that backup restores of them. */

import { parseManifestName } from "../../../../src/backup/names.ts";
import { KV } from "../../../../src/client/messages/mod.ts";
import { LEDGER_PREFIX, tokensIn } from "../ledger.ts";
import { DATA_DIRECTORY } from "../machine.ts";
import { timelinesOf } from "../procedures.ts";
import { type Flags, type Hardware, putOf, type Rig } from "./rig.ts";

export const URL = "s3://backups/trial";
const COPY_URL = "s3://backups/copy";
/** Until an archiver has begun a timeline, or has noticed that the object store works again, and has caught up. */
const CATCH_UP_MS = 45_000;
const ADOPTION_MS = 3000;

export class Archive {
  /** Those that the members have, in the order in which they were acknowledged. */
  readonly writes: { readonly token: string; readonly revision: bigint }[] = [];
  readonly #rig: Rig;
  #tokenCount = 0;

  constructor(rig: Rig) {
    this.#rig = rig;
  }

  get timelineCount(): number {
    const names = [...this.#rig.site.cloud.objects.keys()].filter((url) => url.startsWith(`${URL}/`));
    return timelinesOf(names.filter((name) => parseManifestName(name))).size;
  }

  /** Starts the members, and resolves once their backup has a first write. */
  async start(flags: Flags, machines?: readonly Hardware[]): Promise<void> {
    this.#rig.site.cloud.objects.clear();
    await this.#rig.start({ "backup-to": URL, ...flags }, machines);
    await this.syncTimeline();
  }

  /** A member is unaffected by its backup, so the put must be served at once. */
  async write(valueSize = 10, { admin } = this.#rig.members[0]): Promise<void> {
    const token = `P${`${this.#tokenCount++}`.padStart(5, "0")}`;
    const { header } = await this.#rig.served("a put", admin.call(KV.put, putOf(LEDGER_PREFIX + token, valueSize)));
    this.writes.push({ token, revision: header!.revision });
  }

  /** Writes, and waits until one of the newest objects has that write. */
  async sync(): Promise<void> {
    await this.write();
    const { objects } = this.#rig.site.cloud;
    const { token } = this.writes.at(-1)!;
    const isStored = () => Promise.resolve(tokensIn([...objects.values()].slice(-8)).has(token));
    await this.#rig.eventually("the upload of a write", CATCH_UP_MS, isStored);
  }

  /** The same where the write may be in the base of a new timeline, which counts only once it is complete. */
  async syncTimeline(): Promise<void> {
    await this.sync();
    const hasAll = async (): Promise<boolean> => await this.restore([]) === this.writes.length;
    this.#rig.check(await this.#rig.site.until(CATCH_UP_MS, 1000, hasAll), "the backup does not catch up");
  }

  /** How many writes that state has, or why it cannot be restored. The command has the first member's clock. */
  async restore(target: readonly string[], url = URL): Promise<number | string> {
    const rig = this.#rig;
    const { laptop } = rig.site;
    const output = `/tmp/trial-${rig.site.nowMs}.db`;
    const skewMs = rig.members[0].computer.time.wallMs() - laptop.time.wallMs();
    laptop.time.wallOffsetMs += skewMs;
    const { code, stderr } = await rig.site.run(["backup", "restore", "--from", url, ...target, "--output", output]);
    laptop.time.wallOffsetMs -= skewMs;
    if (code !== 0) return stderr;
    const tokens = tokensIn([laptop.volume.peek(output) as Uint8Array]);
    const isState = tokens.size <= this.writes.length &&
      this.writes.slice(0, tokens.size).every(({ token }) => tokens.has(token));
    rig.check(isState, `a restore gives a state that the members never had: ${[...tokens]}`);
    return tokens.size;
  }

  /** Does what `status` advises after a disk was reverted, and waits until the backup has this member's data. */
  async adopt(): Promise<void> {
    const { site, members } = this.#rig;
    const { code, stderr } = await site.run([
      "backup",
      "adopt",
      "--data-dir",
      DATA_DIRECTORY,
    ], members[0].computer);
    this.#rig.check(code === 0, `backup adopt fails: ${stderr}`);
    // A restore gives the other history until the new timeline's first base is complete.
    await this.sync();
    await site.sleep(ADOPTION_MS);
    await this.syncTimeline();
  }

  /** Copies the backup, and removes, empties or alters one object of the copy. Returns the copy's URL. */
  damagedCopy(): string {
    const { random, site } = this.#rig;
    const { objects } = site.cloud;
    for (const url of objects.keys()) if (url.startsWith(COPY_URL)) objects.delete(url);
    const urls = [...objects.keys()].sort().map((url) => {
      objects.set(url.replace(URL, COPY_URL), objects.get(url)!);
      return url.replace(URL, COPY_URL);
    });
    const url = random.pick(urls.filter((url) => /\/(base|log|entries|timelines|head)\//.test(url)));
    const bytes = objects.get(url)!.slice();
    bytes[random.below(bytes.length)] ^= 1;
    const damaged = random.pick([bytes, new Uint8Array(), undefined]);
    site.tell(() => `${url} is damaged, and has ${damaged?.length} bytes`);
    if (damaged === undefined) objects.delete(url);
    else objects.set(url, damaged);
    return COPY_URL;
  }
}
