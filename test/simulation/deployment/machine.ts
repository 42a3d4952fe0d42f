/** A computer with a member on it, and the supervisor that starts that member again whenever it ends. */

import { utf8 } from "../../../src/base/bytes.ts";
import { type CommandResult, Computer, type Process, resultOf, startCommand } from "../os/mod.ts";
import { AMPLE_SIZE } from "./setup.ts";
import type { Site } from "./site.ts";

export const DATA_DIRECTORY = "/data/keelson";
/** The files that stall with a WAL that has a disk of its own. */
export const WAL_PATHS = /\/member\/wal\b/;
export const BACKUP_URL = "s3://backups/production";
export const SERVICE_NAME = "db";
/** Of a backup with a short retention. */
export const BASE_INTERVAL_MS = 20_000;
export const RETENTION_MS = 40_000;
const SIZE_FILE = "/config/size";
const RESTART_MS = 1500;
/** Kubernetes' default. */
const GRACE_MS = 30_000;

export class Machine {
  readonly name: string;
  readonly computer: Computer;
  /** It runs a cluster of its own, with production's settings. */
  readonly isStaging: boolean;
  /** An event or the operator is working on its data directory, and no other may. */
  isBusy = false;
  /** It starts from production's backup, and has none of its own. */
  onlyReadsBackup = false;
  /** The machine whose entry in its `--cluster-peers` has a typo. */
  mistyped: Machine | undefined;
  /** It has started empty with a list of only itself, which it takes for a service. So it has advertised its address. */
  hasStartedAlone = false;
  /** Its member, which has data, has looked for itself in a list while DNS gave its address for another entry. */
  hasStartedMistaken = false;
  readonly #site: Site;
  #process: Process | undefined;
  #isWanted = false;
  /** Reasons for which its member must stay down now. */
  #holdCount = 0;

  constructor(site: Site, name: string, isStaging = false) {
    const { memoryLimit, volumeSize, size } = site.setup;
    this.#site = site;
    this.name = name;
    this.isStaging = isStaging;
    this.computer = new Computer(site.cloud, name);
    if (site.setup.hasShortHostNames) this.computer.hostName = name.split(".")[0];
    if (site.setup.dnsCacheMs > 0) this.computer.dnsCache = (host) => site.dnsCache.resolve(host);
    this.computer.memoryLimit = memoryLimit;
    this.computer.resizeVolume(volumeSize, 0);
    this.configureSize(isStaging ? 1 : size);
  }

  /** Its member, if that runs. */
  get process(): Process | undefined {
    return this.#process?.exit === undefined ? this.#process : undefined;
  }

  /** The name or address that it advertises. */
  get host(): string {
    return this.#site.setup.discovery === "addresses" && !this.isStaging ? this.computer.address : this.name;
  }

  get mistypedName(): string {
    return this.name.replace(SERVICE_NAME, "bd");
  }

  get endpoint(): string {
    return `http://${this.host}:2379`;
  }

  get hasData(): boolean {
    return this.computer.volume.peek(`${DATA_DIRECTORY}/member/wal`) !== undefined;
  }

  configureSize(size: number): void {
    this.computer.configFiles.set(SIZE_FILE, utf8(`${size}\n`));
  }

  enable(): void {
    this.#isWanted = true;
    this.#start();
  }

  disable(): void {
    this.#isWanted = false;
    this.computer.losePower();
  }

  /** Its member is not started while `work` runs. */
  async whileDown<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#holdCount++;
    const result = await work();
    this.#holdCount--;
    this.#start();
    return result;
  }

  /** Sends SIGTERM, and SIGKILL after the grace period. */
  async stop(): Promise<void> {
    const { process } = this;
    if (process === undefined) return;
    process.signal("SIGTERM");
    const timer = setTimeout(() => this.#site.fail("harm", `${this.name} does not exit after SIGTERM`), GRACE_MS);
    await resultOf(process);
    clearTimeout(timer);
  }

  run(args: readonly string[]): Promise<CommandResult> {
    return this.#site.run(args, this.computer);
  }

  #start(): void {
    if (this.process !== undefined || !this.#isWanted || this.#holdCount > 0) return;
    const site = this.#site;
    site.tell(() => `${this.name} starts at ${this.computer.address}`);
    this.hasStartedMistaken = site.setup.discovery === "list" && this.hasData && site.setup.hasShortHostNames &&
      site.dnsCache.mistakes(this.name, this.computer.address);
    this.#process = startCommand(this.computer, this.#flags(), { isServer: true });
    this.#process.onExit(site.lab, () => setTimeout(() => this.#start(), RESTART_MS));
  }

  #flags(): string[] {
    const { setup, machines, size, replicas } = this.#site;
    const isListed = setup.discovery === "list";
    // As the manual says, a member that is to go keeps the long list, and does not lead.
    const isLeaving = isListed && machines.indexOf(this) >= size;
    const listed = machines.slice(0, isLeaving ? Math.max(replicas, machines.indexOf(this) + 1) : size);
    const peers = isListed
      ? listed.map((one) => one === this.mistyped ? one.mistypedName : one.name).join()
      : SERVICE_NAME;
    this.hasStartedAlone ||= isListed && listed.length === 1 && !this.hasData;
    const needsName = !setup.hasDefaultNames || setup.discovery === "addresses" || this.hasStartedAlone;
    // docs/clustering.md#resize: with a size file, a member that stays alone would take its list for a service.
    const staysAlone = isListed && listed.length === 1 && !this.hasStartedAlone && !this.isStaging;
    const needsAddress = setup.discovery === "pods" || this.isStaging;
    const priority = isLeaving ? 0 : machines[setup.preferredLeader ?? -1] === this ? 10 : undefined;
    return [
      ...["--data-dir", DATA_DIRECTORY],
      ...staysAlone ? ["--cluster-size", "1"] : ["--cluster-size-file", SIZE_FILE],
      ...needsName ? ["--name", this.name] : [],
      ...["--cluster-peers", this.isStaging ? this.name : peers],
      ...needsAddress ? ["--cluster-address", this.name] : [],
      ...["--heartbeat-interval", "250", "--election-timeout", "1250", "--snapshot-count", "100"],
      ...["--snapshot-catchup-entries", "30", "--quota-backend-bytes", `${setup.quotaSize}`],
      ...["--max-request-bytes", "100000"],
      // A connection's buffers and the cost of a call do not shrink with the deployment, and would fill a smaller budget.
      ...setup.features.has("bursts") ? ["--max-buffered-bytes", "2500000"] : [],
      ...setup.hasAutoCompaction ? ["--quota-auto-compaction"] : [],
      ...priority === undefined ? [] : ["--leader-priority", `${priority}`],
      ...this.#backupFlags(),
    ];
  }

  #backupFlags(): string[] {
    const { setup } = this.#site;
    if (!setup.features.has("backup")) return [];
    if (this.onlyReadsBackup) return ["--restore-from", BACKUP_URL];
    // A burst may exceed the limit. The bulk writer would always do so, and no gap of the backup could then be judged.
    const holdSize = setup.bulk === undefined ? 1_000_000 : AMPLE_SIZE;
    return [
      ...["--backup-to", BACKUP_URL, "--backup-interval", "2s", "--backup-hold-bytes", `${holdSize}`],
      ...setup.hasShortRetention
        ? ["--backup-base-interval", `${BASE_INTERVAL_MS}ms`, "--backup-retention", `${RETENTION_MS}ms`]
        : [],
      ...setup.restoresIfEmpty ? ["--restore-if-empty"] : [],
    ];
  }
}
