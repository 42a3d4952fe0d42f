/**
 * A pod as a kubelet makes it: network, mount and UTS namespaces that outlive its container, a read-only root with its
 * own /etc/hosts and /etc/resolv.conf, and volumes. The namespaces belong to a process that ends with the test's.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { type End, Process } from "../../processes/process.ts";
import { PROJECT_DIRECTORY } from "../../runner/mod.ts";

/** What a container sees of this machine, read-only and at the same paths: the programs, and what they link to. */
const SHARED = ["/bin", "/sbin", "/lib", "/lib64", "/usr", PROJECT_DIRECTORY];
const UNKNOWN_HARDWARE = "02:00:00:00:ff:ff";
const COMMAND_MS_MAX = 60_000;
const OUTPUT_SIZE_MAX = 16 << 20;

export interface Mount {
  /** A file or directory of this machine. */
  readonly source: string;
  /** Its path in the pod. */
  readonly target: string;
  readonly isReadOnly?: boolean;
}

export interface PodOptions {
  /** The host name. Containers log to NAME.log in the case's directory, after earlier pods of that name. */
  readonly name: string;
  /** The pod's fully qualified name is NAME.DOMAIN, in its /etc/hosts. */
  readonly domain?: string;
  /** The search list of its resolver. */
  readonly search?: readonly string[];
  readonly mounts?: readonly Mount[];
}

export interface ContainerOptions {
  /** Apart from PATH, a container inherits no variables. */
  readonly environment?: Readonly<Record<string, string>>;
  /** User and group ID. Default: root. */
  readonly user?: number;
}

export interface CommandOptions extends ContainerOptions {
  /** Default: a minute. */
  readonly timeoutMs?: number;
  /** Gets the process as soon as it has started. */
  readonly onStart?: (child: ChildProcess) => void;
}

export interface CommandResult {
  /** Null: it hung, or a signal ended it. */
  readonly code: number | null;
  readonly output: string;
  readonly errors: string;
}

interface Place {
  readonly address: string;
  readonly gateway: string;
  readonly bridge: string;
  /** The name of the pod's interface on the bridge. */
  readonly link: string;
  readonly directory: string;
}

/** The process is the pod's container. */
export class Pod extends Process {
  readonly name: string;
  readonly address: string;
  readonly #holder: ChildProcess;
  readonly #link: string;
  #isDeleted = false;

  static async create(place: Place, options: PodOptions): Promise<Pod> {
    const root = join(place.directory, "pod-root");
    mkdirSync(root, { recursive: true });
    const holder = spawn("unshare", ["--net", "--mount", "--uts", "sh", "-ec", setupScript(root, place, options)]);
    await new Promise((resolve, reject) => {
      let errors = "";
      holder.stderr.on("data", (text) => errors += text);
      holder.stdout.once("data", resolve);
      holder.once("error", reject);
      holder.once("close", () => reject(new Error(`cannot create pod ${options.name}: ${errors}`)));
    });
    const pod = new Pod(place, options.name, holder);
    // The hardware address follows from the IP address, so that ARP caches stay right when an address is reused.
    const hardware = `02:00:00:00:00:${Number(place.address.split(".")[3]).toString(16).padStart(2, "0")}`;
    const inside = ["peer", "name", "eth0", "address", hardware, "netns", String(holder.pid)];
    await ip(["link", "add", place.link, "up", "master", place.bridge, "type", "veth", ...inside]);
    await pod.#ip("addr", "add", `${place.address}/24`, "dev", "eth0");
    await pod.#ip("link", "set", "eth0", "up");
    return pod;
  }

  private constructor(place: Place, name: string, holder: ChildProcess) {
    super(join(place.directory, `${name}.log`));
    this.name = name;
    this.address = place.address;
    this.#holder = holder;
    this.#link = place.link;
  }

  get isDeleted(): boolean {
    return this.#isDeleted;
  }

  /** Starts the container. Resolves when it has ended; it can then be started again, at the same address. */
  start(command: readonly string[], options: ContainerOptions = {}): Promise<End> {
    return this.launch(["nsenter", ...this.#entering(command, options)], { inherited: environmentOf(options) }).end;
  }

  /** A command after these words runs in the pod, in the same process and with a container's variables. */
  get wrapper(): string[] {
    return ["env", "-i", `PATH=${environmentOf({}).PATH}`, "nsenter", ...this.#entering([], {})];
  }

  /** A command after these words has the pod's network, but this machine's files and variables. */
  get networkWrapper(): string[] {
    return ["nsenter", `--target=${this.#holder.pid}`, "--net"];
  }

  /** Runs a command beside the container, like `kubectl exec`. */
  exec(command: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
    const timeout = options.timeoutMs ?? COMMAND_MS_MAX;
    const settings = {
      env: environmentOf(options),
      timeout,
      killSignal: "SIGKILL" as const,
      maxBuffer: OUTPUT_SIZE_MAX,
    };
    return new Promise((resolve) => {
      const child = execFile("nsenter", this.#entering(command, options), settings, (error, output, errors) => {
        resolve({ code: error === null ? 0 : typeof error.code === "number" ? error.code : null, output, errors });
      });
      child.stdin?.end();
      options.onStart?.(child);
    });
  }

  /** Packets to the other pod are lost without notice, until `reconnect`. The other direction still works. */
  async cutFrom(other: Pod): Promise<void> {
    await this.#ip("neigh", "replace", other.address, "lladdr", UNKNOWN_HARDWARE, "nud", "permanent", "dev", "eth0");
  }

  async reconnect(): Promise<void> {
    await this.#ip("neigh", "flush", "dev", "eth0", "nud", "permanent");
  }

  /** Kills the container if it runs. From then on, packets to the pod's address get no response. */
  async delete(): Promise<void> {
    if (this.#isDeleted) return;
    this.#isDeleted = true;
    await this.stop("SIGKILL");
    await ip(["link", "del", this.#link]);
    // Its mounts keep the volumes in use until it has ended.
    const ended = once(this.#holder, "exit");
    if (this.#holder.kill("SIGKILL")) await ended;
  }

  #entering(command: readonly string[], { user }: ContainerOptions): string[] {
    const identity = user === undefined ? [] : [`--setuid=${user}`, `--setgid=${user}`];
    return [`--target=${this.#holder.pid}`, "--net", "--mount", "--uts", "--root", "--wd", ...identity, ...command];
  }

  #ip(...args: string[]): Promise<void> {
    return ip(args, this.networkWrapper);
  }
}

export async function ip(args: readonly string[], wrapper: readonly string[] = []): Promise<void> {
  const [program, ...words] = [...wrapper, "ip", ...args];
  await promisify(execFile)(program!, words);
}

function environmentOf({ environment }: ContainerOptions): Record<string, string> {
  return { PATH: "/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin", ...environment };
}

/** Runs in the new namespaces, so none of its mounts is visible outside. It prints a line when the pod is ready. */
function setupScript(root: string, { address, gateway }: Place, options: PodOptions): string {
  const { name, domain, search = [], mounts = [] } = options;
  const shared = SHARED.filter((path) => existsSync(path)).map((path) => ({
    source: path,
    target: path,
    isReadOnly: true,
  }));
  const files = {
    "hosts": `127.0.0.1 localhost\n${address} ${domain === undefined ? "" : `${name}.${domain} `}${name}`,
    "resolv.conf": `nameserver ${gateway}${search.length === 0 ? "" : `\nsearch ${search.join(" ")}`}`,
    "nsswitch.conf": "hosts: files dns",
  };
  return [
    `mount -t tmpfs -o mode=755 pod ${quoted(root)}; cd ${quoted(root)}; mkdir etc proc dev tmp`,
    "mount --rbind /proc proc; mount --rbind /dev dev",
    ...Object.entries(files).map(([file, text]) => `echo ${quoted(text)} > etc/${file}`),
    // Outer ones first: a volume at /tmp must not hide a checkout below it.
    ...[...shared, ...mounts].sort((a, b) => a.target.length - b.target.length).map((mount: Mount) => {
      const { source, target, isReadOnly } = mount;
      const from = quoted(source);
      const to = quoted(`.${target}`);
      return `if [ -d ${from} ]; then mkdir -p ${to}; else mkdir -p "$(dirname ${to})"; touch ${to}; fi; ` +
        `mount --bind ${isReadOnly ? "-o ro" : ""} ${from} ${to}`;
    }),
    `mount -o remount,bind,ro ${quoted(root)}; echo ${quoted(name)} > /proc/sys/kernel/hostname; ip link set lo up`,
    "exec chroot . sh -c 'echo ready; exec cat'",
  ].join("\n");
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
