/** Models the keys as a tree of folders. A folder is loaded, page by page, only when the user opens it. */

import { signal } from "@preact/signals";
import { Inspect, type ListFolderResponse } from "../../../client/messages/mod.ts";
import { utf8 } from "../../../base/bytes.ts";
import { keyBytes, keyText } from "../../../base/text/key_text.ts";
import { etcd, explain } from "../../session.ts";

const PAGE_LENGTH = 1000;

export interface Node {
  /** The full path, as `keyText` formats it. A folder's path ends with a slash. */
  readonly text: string;
  readonly name: string;
  readonly depth: number;
  /** The 1-based position within the parent folder. */
  readonly place: number;
  /** The number of keys in a folder, or 0n if the node is a key. */
  readonly keyCount: bigint;
  readonly valueSize: bigint;
}

/** A placeholder row for the part of a folder that is not loaded yet. */
export interface Rest {
  readonly folder: string;
  readonly depth: number;
  readonly problem: string;
}

export type Row = Node | Rest;

interface Folder {
  readonly nodes: Node[];
  isWhole: boolean;
  isLoading: boolean;
  problem: string;
}

export class Tree {
  readonly #revision: bigint;
  readonly #folders = new Map<string, Folder>();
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
    return folder?.isWhole === true ? folder.nodes.length : -1;
  }

  toggle(folder: string, isOpen = !this.isOpen(folder)): void {
    if (isOpen) this.#open.add(folder);
    else this.#open.delete(folder);
    if (isOpen && !this.#folders.has(folder)) this.load(folder);
    this.#show();
  }

  /** Opens all folders that a key is in. */
  reveal(key: string): void {
    for (let at = key.indexOf("/"); at >= 0; at = key.indexOf("/", at + 1)) this.toggle(key.slice(0, at + 1), true);
  }

  /** Loads the next page of a folder, if there is one. */
  async load(path: string): Promise<void> {
    const folder = this.#folders.get(path) ?? { nodes: [], isWhole: false, isLoading: false, problem: "" };
    this.#folders.set(path, folder);
    if (folder.isWhole || folder.isLoading) return;
    folder.isLoading = true;
    folder.problem = "";
    try {
      this.#add(path, folder, await this.#read(path, folder.nodes.at(-1)?.name ?? "", PAGE_LENGTH));
    } catch (error) {
      folder.problem = explain(error);
    }
    folder.isLoading = false;
    this.#show();
  }

  #read(path: string, after: string, limit: number): Promise<ListFolderResponse> {
    const request = { prefix: keyBytes(path), after: keyBytes(after), limit: BigInt(limit), revision: this.#revision };
    return etcd.call(Inspect.listFolder, { ...request, delimiter: utf8("/") });
  }

  #add(path: string, folder: Folder, { items, more, key_count }: ListFolderResponse): void {
    const depth = path.split("/").length - 1;
    for (const item of items) {
      const name = keyText(item.name);
      const place = folder.nodes.length + 1;
      folder.nodes.push({
        text: path + name,
        name,
        depth,
        place,
        keyCount: item.key_count,
        valueSize: item.value_size,
      });
    }
    folder.isWhole = !more;
    if (path === "") this.keyCount.value = key_count;
  }

  /** Reloads the open folders that have at most one page loaded, and forgets the closed ones. */
  async refresh(): Promise<void> {
    const paths = [...this.#folders].filter(([path, { nodes, isLoading, problem }]) =>
      (this.isOpen(path) || path === "") && nodes.length <= PAGE_LENGTH && !isLoading && problem === ""
    );
    for (const [path] of this.#folders) if (!this.isOpen(path) && path !== "") this.#folders.delete(path);
    await Promise.all(paths.map(async ([path]) => {
      try {
        const folder: Folder = { nodes: [], isWhole: false, isLoading: false, problem: "" };
        this.#add(path, folder, await this.#read(path, "", PAGE_LENGTH));
        this.#folders.set(path, folder);
      } catch {
        // Keep the folder's previous contents.
      }
    }));
    this.#show();
  }

  #show(): void {
    const rows: Row[] = [];
    const add = (path: string, depth: number) => {
      const folder = this.#folders.get(path);
      for (const node of folder?.nodes ?? []) {
        rows.push(node);
        if (node.keyCount > 0n && this.isOpen(node.text)) add(node.text, depth + 1);
      }
      if (folder === undefined || !folder.isWhole) rows.push({ folder: path, depth, problem: folder?.problem ?? "" });
    };
    add("", 0);
    this.rows.value = rows;
  }
}
