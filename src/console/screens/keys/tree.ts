/** Models the keys as a tree of folders. A folder is loaded, page by page, only when the user opens it. */

import { signal } from "@preact/signals";
import { Inspect } from "../../../client/messages/mod.ts";
import { compareBytes, concatBytes } from "../../../base/bytes.ts";
import { keyBytes } from "../../../base/text/key_text.ts";
import { etcd, explain, isOutage } from "../../session.ts";
import { shownKey } from "../../parts/names.ts";

const PAGE_LENGTH = 1000;

export interface Node {
  /** The full path, as `shownKey` formats it. A folder's path ends with a slash. */
  readonly text: string;
  readonly name: string;
  readonly depth: number;
  /** The 1-based position within the parent folder. */
  readonly place: number;
  /** The number of keys in a folder, or 0n if the node is a key. */
  readonly keyCount: bigint;
  readonly valueSize: bigint;
}

/** A placeholder row for a part of a folder that is not loaded. */
export interface Rest {
  /** Whether it stands for the entries that a jump has skipped, instead of the following ones. */
  readonly isEarlier: boolean;
  readonly folder: string;
  readonly depth: number;
  readonly problem: string;
}

export type Row = Node | Rest;

interface Folder {
  /** The name at which `nodes` begin after a jump; otherwise "". */
  readonly from: string;
  readonly nodes: readonly Node[];
  readonly hasMore: boolean;
  /** The revision at which the first page was read. */
  readonly revision: bigint;
  readonly problem: string;
}

const UNREAD: Folder = { from: "", nodes: [], hasMore: true, revision: 0n, problem: "" };

export class Tree {
  readonly #revision: bigint;
  readonly #folders = new Map<string, Folder>();
  /** The last load of each folder. Loads of one folder run in turn. */
  readonly #loads = new Map<string, Promise<void>>();
  #isRefreshing = false;
  readonly #open = new Set<string>([""]);
  readonly rows = signal<readonly Row[]>([]);
  /** The total number of keys, or -1n until it is known. */
  readonly keyCount = signal(-1n);

  /** Shows the keys at `revision`, or the current keys for 0n. */
  constructor(revision: bigint) {
    this.#revision = revision;
    this.load("");
  }

  isOpen(folder: string): boolean {
    return this.#open.has(folder);
  }

  /** Returns the number of entries in a node's parent folder, or -1 if that folder is not fully loaded. */
  sizeOf({ text, name }: Node): number {
    const folder = this.#folders.get(text.slice(0, text.length - name.length));
    return folder?.hasMore === false && folder.from === "" ? folder.nodes.length : -1;
  }

  toggle(folder: string, isOpen = !this.isOpen(folder)): void {
    if (isOpen) this.#open.add(folder);
    else this.#open.delete(folder);
    if (isOpen && !this.#folders.has(folder)) this.load(folder);
    this.#show();
  }

  /**
   * Opens all folders that a key is in, and skips ahead in those where it is not loaded. Resolves to the key, or to the
   * next entry of its folder.
   */
  async reveal(key: string): Promise<Node | undefined> {
    let path = "";
    const found = await Promise.all((key === "" ? [] : key.split(/(?<=\/)/)).map(async (name) => {
      const parent = path;
      const isReached = (other: string) => compareBytes(keyBytes(other), keyBytes(name)) >= 0;
      path += name;
      if (name.endsWith("/")) this.toggle(path, true);
      await this.#update(parent, (folder) => {
        const isSkipped = folder.from !== name && isReached(folder.from);
        const isAhead = folder.hasMore && !isReached(folder.nodes.at(-1)?.name ?? "");
        return isSkipped || isAhead ? this.#readOn(parent, { ...UNREAD, from: name }) : folder;
      });
      const nodes = this.#folders.get(parent)?.nodes;
      return nodes?.find((node) => isReached(node.name)) ?? nodes?.at(-1);
    }));
    return found.findLast((node) => node !== undefined);
  }

  /** Loads the next page of a folder, if there is one. */
  load(path: string): Promise<void> {
    const { length } = (this.#folders.get(path) ?? UNREAD).nodes;
    const isDue = ({ hasMore, nodes }: Folder) => hasMore && nodes.length === length;
    return this.#update(path, (folder) => isDue(folder) ? this.#readOn(path, folder) : folder);
  }

  /** Shows a folder from its first entry again, after a jump. */
  rewind(path: string): Promise<void> {
    return this.#update(path, () => this.#readOn(path, UNREAD));
  }

  /** The error of an open folder's last load, or "" if there is none. */
  get problem(): string {
    return [...this.#folders].find(([path, { problem }]) => this.isOpen(path) && problem !== "")?.[1].problem ?? "";
  }

  /** Returns the oldest revision at which a folder that only `refresh(Infinity)` reloads was read. */
  get frozenRevision(): bigint | undefined {
    return [...this.#folders].filter(([path, { nodes }]) => this.isOpen(path) && pagesOf(nodes) > 1)
      .map(([, { revision }]) => revision).sort((a, b) => Number(a - b))[0];
  }

  /**
   * Reloads the open folders that have at most `pagesMax` pages loaded or have failed, and forgets the closed ones. Resolves to false
   * if it has yielded to a refresh that is in progress.
   */
  async refresh(pagesMax: number): Promise<boolean> {
    if (this.#isRefreshing && pagesMax === 1) return false;
    this.#isRefreshing = true;
    for (const [path] of this.#folders) if (!this.isOpen(path)) this.#folders.delete(path);
    await Promise.all([...this.#folders.keys()].map((path) =>
      this.#update(path, async (old) => {
        if (pagesOf(old.nodes) > pagesMax && old.problem === "") return old;
        let folder = await this.#readOn(path, { ...UNREAD, from: old.from });
        while (folder.hasMore && pagesOf(folder.nodes) < pagesOf(old.nodes)) folder = await this.#readOn(path, folder);
        return folder;
      })
    ));
    this.#isRefreshing = false;
    return true;
  }

  /** Replaces a folder. After a failure it shows the error, and keeps its entries only if an outage is the cause. */
  #update(path: string, change: (folder: Folder) => Folder | Promise<Folder>): Promise<void> {
    const run = async () => {
      const old = this.#folders.get(path) ?? UNREAD;
      const failed = (error: unknown) => ({
        ...isOutage(error) ? old : UNREAD,
        from: old.from,
        problem: explain(error),
      });
      this.#folders.set(path, await Promise.resolve(change(old)).catch(failed));
      this.#show();
    };
    const load = this.#loads.get(path)?.then(run) ?? run();
    this.#loads.set(path, load);
    return load;
  }

  /** Returns the folder with its next page. */
  async #readOn(path: string, { from, nodes, revision }: Folder): Promise<Folder> {
    const page = await etcd.call(Inspect.listFolder, {
      prefix: keyBytes(path),
      after: nodes.length > 0 ? keyBytes(nodes.at(-1)!.name) : justBefore(keyBytes(from)),
      limit: BigInt(PAGE_LENGTH),
      revision: this.#revision,
    });
    if (path === "") this.keyCount.value = page.key_count;
    const depth = path.split("/").length - 1;
    const added = page.items.map(({ name: bytes, key_count: keyCount, value_size: valueSize }, index): Node => {
      const name = shownKey(bytes);
      return { text: path + name, name, depth, place: nodes.length + index + 1, keyCount, valueSize };
    });
    return { from, nodes: [...nodes, ...added], hasMore: page.more, revision: revision || page.revision, problem: "" };
  }

  #show(): void {
    const rows: Row[] = [];
    const add = (path: string, depth: number) => {
      const { from, nodes, hasMore, problem } = this.#folders.get(path) ?? UNREAD;
      if (from !== "") rows.push({ folder: path, depth, problem: "", isEarlier: true });
      for (const node of nodes) {
        rows.push(node);
        if (node.keyCount > 0n && this.isOpen(node.text)) add(node.text, depth + 1);
      }
      if (hasMore) rows.push({ folder: path, depth, problem, isEarlier: false });
    };
    add("", 0);
    this.rows.value = rows;
  }
}

function pagesOf(nodes: readonly Node[]): number {
  return Math.ceil(nodes.length / PAGE_LENGTH);
}

/** Returns a name shortly before `name`, because a listing begins after the name that it is given. */
function justBefore(name: Uint8Array): Uint8Array {
  const last = name.at(-1);
  const head = name.subarray(0, -1);
  return last ? concatBytes([head, Uint8Array.of(last - 1, 0xff, 0xff)]) : head;
}
