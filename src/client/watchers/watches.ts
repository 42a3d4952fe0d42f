/**
 * Assigns a client's watchers to streams. They normally share one. A watcher that the running stream rejects gets a new
 * stream, so that the other watchers are not restarted.
 */

import type { Endpoints } from "../failover/mod.ts";
import { abortError } from "../error.ts";
import type { Login } from "../login/mod.ts";
import type { Init, WatchCreateRequest } from "../messages/mod.ts";
import { listen } from "../waiting.ts";
import { type GroupParent, WatchGroup } from "./watch_group.ts";
import { Watcher, type WatcherOptions, type WatcherOwner } from "./watcher.ts";

export class Watches implements WatcherOwner {
  readonly #endpoints: Endpoints;
  readonly #login: Login;
  readonly #parent: GroupParent;
  /** The groups, each of which has at least one watcher. */
  readonly #groups = new Set<WatchGroup>();
  /** The group of each watcher, except watchers that have left their stream until their reader catches up. */
  readonly #groupOf = new Map<Watcher, WatchGroup>();

  constructor(endpoints: Endpoints, login: Login, change: GroupParent["change"]) {
    const { closed } = endpoints;
    this.#endpoints = endpoints;
    this.#login = login;
    this.#parent = { change, follow: (watcher) => this.follow(watcher) };
    listen(closed, () => this.#groupOf.forEach((_, watcher) => watcher.close(abortError(closed))));
  }

  /** Creates a watcher and puts it on a stream. The caller must close the watcher. */
  open(create: Init<WatchCreateRequest>, options: WatcherOptions = {}): Watcher {
    const watcher = new Watcher(this, create, options);
    if (!watcher.hasEnded) this.follow(watcher);
    return watcher;
  }

  follow(watcher: Watcher): void {
    const { closed } = this.#endpoints;
    if (closed.aborted) return watcher.close(abortError(closed));
    this.leave(watcher);
    const group = this.#choose();
    this.#groups.add(group);
    this.#groupOf.set(watcher, group);
    group.follow(watcher);
  }

  leave(watcher: Watcher): void {
    const group = this.#groupOf.get(watcher);
    if (group === undefined) return;
    this.#groupOf.delete(watcher);
    group.leave(watcher);
    if (group.watchers.size === 0) this.#groups.delete(group);
  }

  /** Requests a progress notification for all watchers. Over Connect, the server sends them unasked. */
  requestProgress(): void {
    for (const group of this.#groups) group.requestProgress();
  }

  #choose(): WatchGroup {
    for (const group of this.#groups) if (group.takesWatchers) return group;
    return new WatchGroup(this.#endpoints, this.#login, this.#parent);
  }
}
