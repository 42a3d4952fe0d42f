/**
 * What the user has done on a screen, kept in memory so that it is there again after Back, or after an error has
 * replaced the screen for a while. It belongs to one user and one history of the cluster: it outlasts an expired session,
 * but not a sign-out or a replacement of the data.
 */

import { effect } from "@preact/signals";
import { onReplaced } from "./replacement.ts";
import { mustLogIn, who } from "./session.ts";

const stores = new Set<{ clear(): void }>();

/** Values by name. Beyond `countMax` values, the least recently used one is dropped. */
export class Kept<Value> {
  readonly #countMax: number;
  readonly #onDrop: ((value: Value) => void) | undefined;
  /** The most recently used value is last. */
  readonly #values = new Map<string, Value>();

  constructor(countMax: number, onDrop?: (value: Value) => void) {
    this.#countMax = countMax;
    this.#onDrop = onDrop;
    stores.add(this);
  }

  /** Returns the value of `name`, and calls `create` if there is none. */
  get(name: string, create: () => Value): Value {
    const value = this.#values.get(name) ?? create();
    this.#values.delete(name);
    this.#values.set(name, value);
    if (this.#values.size > this.#countMax) this.#drop(this.#values.keys().next().value!);
    return value;
  }

  /** Returns the value of `name`, if there is one. That does not count as a use. */
  find(name: string): Value | undefined {
    return this.#values.get(name);
  }

  clear(): void {
    for (const name of this.#values.keys()) this.#drop(name);
  }

  #drop(name: string): void {
    this.#onDrop?.(this.#values.get(name)!);
    this.#values.delete(name);
  }
}

export function forgetKept(): void {
  for (const store of stores) store.clear();
}

onReplaced(forgetKept);

let owner: string | undefined;

effect(() => {
  if (mustLogIn.value || who.value?.user === owner) return;
  owner = who.value?.user;
  forgetKept();
});
