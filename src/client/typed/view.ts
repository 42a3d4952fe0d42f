import { markAsHandle } from "../../base/handle.ts";
import { wrongType } from "../arguments.ts";
import type { Caller, CallOptions } from "../caller.ts";
import type { Entry } from "../entry.ts";
import type { KeyValues, ListOptions, ReadOptions, WriteOptions } from "../key_values.ts";
import { Observed } from "../observed.ts";
import { CALL, FUNCTION } from "../options.ts";
import { rangeOf } from "../range.ts";
import { roundTripLoss } from "./exact_json.ts";
import { parse, ValueError, type ValueSchema } from "./schema.ts";
import { Turns } from "../turns.ts";
import { DELETE, SKIP } from "../update.ts";

export interface ViewObserveOptions extends CallOptions {
  /** Called for each stored value that the schema refuses. The map keeps the last good value of that name. */
  readonly onError?: (error: ValueError) => void;
}

const OBSERVE = CALL.with({ onError: FUNCTION });

/**
 * The keys below a prefix, by their names without it, with values of one type that are stored as JSON. Writes take the
 * schema's input, and reads give its output. A method rejects with a ValueError for a value that the schema refuses.
 */
export class View<Input, Output = Input> {
  readonly prefix: string;
  readonly #caller: Caller;
  readonly #keys: KeyValues;
  readonly #schema: ValueSchema<Input, Output>;
  readonly #turns: Turns;

  static {
    markAsHandle(this, "View");
  }

  constructor(caller: Caller, keys: KeyValues, prefix: string, schema: ValueSchema<Input, Output>) {
    if (typeof prefix !== "string") throw wrongType("the prefix", "a string", prefix);
    if (typeof schema?.["~standard"]?.validate !== "function") {
      throw wrongType("the schema", "a Standard Schema", schema);
    }
    this.prefix = prefix;
    this.#caller = caller;
    this.#keys = keys;
    this.#schema = schema;
    this.#turns = new Turns(caller);
  }

  /** Reads the value of `name`. Resolves to undefined if the key does not exist. */
  async get(name: string, options?: ReadOptions): Promise<Output | undefined> {
    const entry = await this.#keys.get(this.#keyOf(name), options);
    return entry && await this.#caller.waitFor(this.#valueOf(entry), options?.signal);
  }

  /** All values by name, in key order. */
  async list(options?: ListOptions): Promise<Map<string, Output>> {
    const entries = await this.#keys.list(this.prefix, options);
    const values = await this.#caller.waitFor(
      Promise.all(entries.map((entry) => this.#valueOf(entry))),
      options?.signal,
    );
    return new Map(entries.map(({ key }, i) => [key.slice(this.prefix.length), values[i]]));
  }

  /** Checks `value` with the schema, writes it as JSON, and resolves to the revision of the write. */
  async put(name: string, value: Input, options?: WriteOptions): Promise<number> {
    const key = this.#keyOf(name);
    const { text, output } = this.#encoded(key, value);
    return await this.#turns.send(key, options, (checked) => {
      accepted(checked);
      return this.#keys.put(key, text, options);
    }, output);
  }

  /**
   * Replaces the value with the result of `change`, which runs again if another client changes the key in between.
   * `change` gets the value as it is stored, once the schema has accepted it. Resolves to the schema's output for the
   * new value. Rejects with a ValueError if JavaScript would round a stored number.
   */
  update(
    name: string,
    change: (current: Input | undefined) => Input | Promise<Input>,
    options?: WriteOptions,
  ): Promise<Output>;
  /** If `change` returns `SKIP` or `DELETE`, this resolves to what the key then holds. */
  update(
    name: string,
    change: (
      current: Input | undefined,
    ) => Input | typeof SKIP | typeof DELETE | Promise<Input | typeof SKIP | typeof DELETE>,
    options?: WriteOptions,
  ): Promise<Output | undefined>;
  async update(
    name: string,
    change: (current?: Input) => unknown,
    options?: WriteOptions,
  ): Promise<Output | undefined> {
    const key = this.#keyOf(name);
    if (typeof change !== "function") throw wrongType("the update", "a function", change, "to set a value, use put");
    // The result is parsed before the write, so that the schema cannot delay or fail an update that was applied.
    let result: Output | undefined;
    const step = async (entry: Entry | undefined) => {
      result = entry && await this.#valueOf(entry);
      // `change` gets the stored JSON, because the schema's output may have dropped or transformed fields.
      const value = await change(entry?.json<Input>());
      if (value === SKIP) return SKIP;
      result = undefined;
      if (value === DELETE) return DELETE;
      const loss = entry && roundTripLoss(entry);
      if (loss) {
        throw new ValueError(key, [{ message: `an update would change ${loss}; use put to replace the value` }]);
      }
      const { text, output } = this.#encoded(key, value);
      result = accepted(await output);
      return text;
    };
    await this.#turns.send(key, options, () => this.#keys.update(key, step, options));
    return result;
  }

  /** Deletes the key of `name`, and resolves to whether it existed. */
  async delete(name: string, options?: CallOptions): Promise<boolean> {
    const key = this.#keyOf(name);
    return await this.#turns.send(key, options, () => this.#keys.delete(key, options));
  }

  /** Resolves to a map of the values by name, which follows every change. A bad value does not end it. */
  observe(options: ViewObserveOptions = {}): Promise<Observed<Output>> {
    OBSERVE.check(options);
    const { prefix } = this;
    const { onError } = options;
    const reading = { prefix, onError, parse: (entry: Entry) => parse(this.#schema, entry.key, () => entry.text()) };
    return Observed.open<Output>(this.#caller, rangeOf(prefix), options, reading);
  }

  #keyOf(name: string): string {
    if (typeof name !== "string") throw wrongType("the name", "a string", name);
    return this.prefix + name;
  }

  async #valueOf(entry: Entry): Promise<Output> {
    return accepted(await parse(this.#schema, entry.key, () => entry.text()));
  }

  /**
   * Serializes a value and validates it as readers will parse it: JSON turns NaN into null, and a Date into a string.
   */
  #encoded(key: string, value: unknown): { text: string; output: ReturnType<typeof parse<Output>> } {
    let text = "";
    const output = parse(this.#schema, key, () => text = JSON.stringify(value));
    return { text, output };
  }
}

function accepted<Output>(output: Output | ValueError): Output {
  if (output instanceof ValueError) throw output;
  return output;
}
