import { parsePeerUrl, type PeerUrl } from "./http/mod.ts";

/** Picks a URL of a peer. It stays with the one that worked last until that fails. */
export class UrlPicker {
  #urls: readonly PeerUrl[] = [];
  #picked = 0;

  /** Ignores strings that are not valid peer URLs. */
  constructor(urls: readonly string[]) {
    this.update(urls);
  }

  update(urls: readonly string[]): void {
    this.#urls = urls.map(parsePeerUrl).filter((url) => url !== undefined);
    this.#picked = 0;
  }

  /** The URL to use now; undefined if there is none. */
  get picked(): PeerUrl | undefined {
    return this.#urls[this.#picked];
  }

  /** All URLs, beginning with the picked one. */
  get inTurn(): readonly PeerUrl[] {
    return [...this.#urls.slice(this.#picked), ...this.#urls.slice(0, this.#picked)];
  }

  /** The peer could not be reached at `url`, so the next one is picked. */
  markUnreachable(url: PeerUrl): void {
    if (url === this.picked) this.#picked = (this.#picked + 1) % this.#urls.length;
  }
}
