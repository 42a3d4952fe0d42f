/** Models the keys as a tree of folders. A folder is loaded, page by page, only when the user opens it. */

import { signal } from "@preact/signals";
import { Inspect } from "../../../client/messages/mod.ts";
import { concatBytes } from "../../../base/bytes.ts";
import { keyBytes } from "../../../base/text/key_text.ts";
import { etcd, explain, isOutage } from "../../session.ts";
import { shownKey } from "../../parts/names.ts";
import { compareNames, type Listing, PAGE_LENGTH, withPage } from "./pages.ts";

/** A page that is read for the visible rows begins at least this many entries before them, in case the user scrolls up. */
const LEAD_LENGTH = 200;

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
  /** The tree's generation when the node was read. */
  readonly generation: number;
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

interface Folder extends Listing<Node> {
  /** The name at which `nodes` begin after a jump; otherwise "". */
  readonly from: string;
  /** The tree's generation when the first page was read. */
  readonly generation: number;
  readonly problem: string;
}

const UNREAD: Folder = { from: "", nodes: [], hasMore: true, generation: -1, problem: "" };

export function isRest(row: Row): row is Rest {
  return "folder" in row;
}

export class Tree {
  readonly #revision: bigint;
  readonly #folders = new Map<string, Folder>();
  /** The last load of each folder. Loads of one folder run in turn. */
  readonly #loads = new Map<string, Promise<void>>();
  /** Grows whenever the keys may have changed. What was read in an earlier generation is stale. */
  #generation = 0;
  #visible: readonly Row[] = [];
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
      const isReached = (other: string) => compareNames(other, name) >= 0;
      path += name;
      if (name.endsWith("/")) this.toggle(path, true);
      await this.#update(parent, (folder) => {
        const isSkipped = folder.from !== name && isReached(folder.from);
        const isAhead = folder.hasMore && !isReached(folder.nodes.at(-1)?.name ?? "");
        if (isSkipped || isAhead) return this.#read(parent, { ...UNREAD, from: name }, 0);
        const next = folder.nodes.findIndex((node) => isReached(node.name));
        const index = next < 0 ? folder.nodes.length - 1 : next;
        return this.#isStale(folder.nodes[index] ?? folder)
          ? this.#read(parent, folder, startFor(folder, index))
          : folder;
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
    return this.#update(path, (folder) => isDue(folder) ? this.#read(path, folder, length) : folder);
  }

  /** Shows a folder from its first entry again, after a jump. */
  rewind(path: string): Promise<void> {
    return this.#update(path, () => this.#read(path, UNREAD, 0));
  }

  /** The error of an open folder's last load, or "" if there is none. */
  get problem(): string {
    return [...this.#folders].find(([path, { problem }]) => this.isOpen(path) && problem !== "")?.[1].problem ?? "";
  }

  /** Notes that the keys may have changed, and forgets the closed folders. */
  invalidate(): void {
    this.#generation++;
    for (const [path] of this.#folders) if (!this.isOpen(path)) this.#folders.delete(path);
  }

  /** Notes which rows are in view. */
  setVisible(rows: readonly Row[]): void {
    this.#visible = rows;
  }

  /** Reads one page of each open folder that is stale. Does nothing while another refresh is in progress. */
  async refresh(): Promise<void> {
    if (this.#isRefreshing) return;
    this.#isRefreshing = true;
    const stale = [...this.#folders].filter(([path, folder]) => this.#staleStart(path, folder) !== undefined);
    await Promise.all(stale.map(([path]) =>
      this.#update(path, (folder) => {
        const start = this.#staleStart(path, folder);
        return start === undefined ? folder : this.#read(path, folder, start);
      })
    ));
    this.#isRefreshing = false;
  }

  #isStale({ generation }: Node | Folder): boolean {
    return generation < this.#generation;
  }

  /** Returns the index from which a folder must be read again, if it must. In a large one, only visible rows count. */
  #staleStart(path: string, folder: Folder): number | undefined {
    const { nodes, problem } = folder;
    if (nodes.length <= PAGE_LENGTH) return this.#isStale(folder) || problem !== "" ? 0 : undefined;
    // A row in a subfolder stands for that subfolder.
    const names = new Set(
      this.#visible.map((row) => isRest(row) ? row.folder : row.text)
        .flatMap((text) => text.startsWith(path) ? text.slice(path.length).split(/(?<=\/)/, 1) : []),
    );
    const index = nodes.findIndex((node) => this.#isStale(node) && names.has(node.name));
    return index >= 0 ? startFor(folder, index) : problem !== "" ? 0 : undefined;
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

  /** Returns the folder with the page that follows its first `start` entries. */
  async #read(path: string, old: Folder, start: number): Promise<Folder> {
    const generation = this.#generation;
    const page = await etcd.call(Inspect.listFolder, {
      prefix: keyBytes(path),
      after: start > 0 ? keyBytes(old.nodes[start - 1].name) : justBefore(keyBytes(old.from)),
      limit: BigInt(PAGE_LENGTH),
      revision: this.#revision,
    });
    if (path === "") this.keyCount.value = page.key_count;
    const depth = path.split("/").length - 1;
    const added = page.items.map(({ name: bytes, key_count: keyCount, value_size: valueSize }): Node => {
      const name = shownKey(bytes);
      return { text: path + name, name, depth, place: 0, keyCount, valueSize, generation };
    });
    const { nodes, hasMore } = withPage(old, start, { nodes: added, hasMore: page.more });
    return {
      from: old.from,
      nodes: nodes.map((node, index) => node.place === index + 1 ? node : { ...node, place: index + 1 }),
      hasMore,
      generation: start === 0 ? generation : old.generation,
      problem: "",
    };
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

/** Returns the index at which a page begins that is read for the entry at `index`. */
function startFor({ nodes }: Folder, index: number): number {
  return nodes.length <= PAGE_LENGTH ? 0 : Math.max(0, Math.floor(index / LEAD_LENGTH) - 1) * LEAD_LENGTH;
}

/** Returns a name shortly before `name`, because a listing begins after the name that it is given. */
function justBefore(name: Uint8Array): Uint8Array {
  const last = name.at(-1);
  const head = name.subarray(0, -1);
  return last ? concatBytes([head, Uint8Array.of(last - 1, 0xff, 0xff)]) : head;
}
