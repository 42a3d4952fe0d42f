import { formatDuration } from "../../base/text/duration.ts";
import { base64, utf8Text } from "../../base/bytes.ts";
import { WireError, WireReader } from "../../base/varint.ts";
import { KUBERNETES_TYPES } from "./table.ts";
import { type Value, yamlText } from "./yaml.ts";

const MAGIC = "k8s\0";

/**
 * A field of a Kubernetes type. `code` gives its type: "s" string, "i" integer, "b" boolean, "d" double, "y" bytes, "T"
 * time, "D" duration, "Q" quantity, "I" integer or string, "R" raw JSON, or ":Type" for a message. It may be prefixed
 * with "*" for a list, "%" for a map, "@" for a list wrapped in a message, or "!" if an empty value differs from an
 * absent one.
 */
interface Field {
  /** The name is empty for an inlined message, whose fields are shown as fields of its parent. */
  readonly name: string;
  readonly code: string;
}

type Fields = ReadonlyMap<number, Field>;

/** `types` maps each type to its unparsed line of the table, and `known` caches the parsed ones. */
let types: ReadonlyMap<string, string> | undefined;
const known = new Map<string, Fields | undefined>();

/** Returns a type's fields by number, or undefined if the table lacks the type. */
function fieldsOf(type: string): Fields | undefined {
  if (!known.has(type)) known.set(type, readFields(type));
  return known.get(type);
}

function readFields(type: string): Fields | undefined {
  types ??= new Map(
    KUBERNETES_TYPES.trim().split("\n").map((
      line,
    ) => [line.slice(0, line.indexOf(" ")), line.slice(line.indexOf(" ") + 1)]),
  );
  return types.get(type)?.split(",").reduce((fields, text) => {
    const [, number, name, code] = /^(\d+)(?!\d)([^=]*)=(.*)/.exec(text)!;
    return fields.set(Number(number), { name, code });
  }, new Map<number, Field>());
}

/** Decodes a stored Kubernetes object to YAML. Returns undefined for other values, and for unknown types. */
export function kubernetesText(value: Uint8Array): string | undefined {
  if (utf8Text(value.subarray(0, MAGIC.length)) !== MAGIC) return undefined;
  try {
    let apiVersion = "";
    let kind = "";
    let raw: Uint8Array = new Uint8Array(0);
    for (const [number, reader] of fieldsIn(value.subarray(MAGIC.length))) {
      if (number === 2) raw = reader.view();
      if (number !== 1) continue;
      for (const [number, inner] of fieldsIn(reader.view())) {
        if (number === 1) apiVersion = utf8Text(inner.view());
        else if (number === 2) kind = utf8Text(inner.view());
      }
    }
    // `apiVersion` is for example "apps/v1", "rbac.authorization.k8s.io/v1" or just "v1".
    const [version, group = "core"] = apiVersion.split("/").reverse();
    const type = `${group.split(".")[0]}/${version}.${kind}`;
    return fieldsOf(type) === undefined ? undefined : yamlText({ apiVersion, kind, ...message(type, raw) });
  } catch (error) {
    // The value is malformed, or nested deeply enough to overflow the stack.
    if (error instanceof WireError || error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Yields each field's number, with a reader at its value. A value that the caller does not read is skipped. */
function* fieldsIn(bytes: Uint8Array): Generator<[number: number, reader: WireReader]> {
  const reader = new WireReader(bytes);
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    const { position } = reader;
    yield [tag >>> 3, reader];
    if (reader.position === position) reader.skip(tag);
  }
}

function message(type: string, bytes: Uint8Array): { [name: string]: Value } {
  const fields = fieldsOf(type) ?? new Map<number, Field>();
  const shown: { [name: string]: Value } = {};
  for (const [number, reader] of fieldsIn(bytes)) {
    const field = fields.get(number);
    if (field === undefined) continue;
    const { name, code } = field;
    if (code.startsWith("!")) {
      shown[name] = valueOf(code.slice(1), reader);
    } else if (name === "") {
      Object.assign(shown, message(code.slice(1), reader.view()));
    } else if (code.startsWith("*")) {
      ((shown[name] ??= []) as Value[]).push(valueOf(code.slice(1), reader));
    } else if (code.startsWith("%")) {
      let key = "";
      let value: Value = "";
      for (const [number, entry] of fieldsIn(reader.view())) {
        if (number === 1) key = utf8Text(entry.view());
        else if (number === 2) value = valueOf(code.slice(1), entry);
      }
      (shown[name] ??= {} as { [key: string]: Value })[key as keyof Value] = value as never;
    } else {
      // Kubernetes also encodes empty fields. They are omitted here, as its own tools omit them.
      const value = valueOf(code, reader);
      if (!isEmpty(value)) shown[name] = value;
    }
  }
  return shown;
}

function isEmpty(value: Value): boolean {
  return !value || (typeof value === "object" && Object.keys(value).length === 0);
}

function valueOf(code: string, reader: WireReader): Value {
  switch (code[0]) {
    case "s":
      return utf8Text(reader.view());
    case "i":
      return reader.int64();
    case "b":
      return reader.bool();
    case "y":
      return base64(reader.view());
    case "d":
      return reader.double();
    case ":":
      return message(code.slice(1), reader.view());
    default:
      return specialOf(code, reader.view());
  }
}

/** Decodes a message that Kubernetes' JSON shows as a single value, such as a time or a quantity. */
function specialOf(code: string, bytes: Uint8Array): Value {
  const numbers = new Map<number, number>();
  const texts = new Map<number, Uint8Array>();
  const list: Value[] = [];
  for (const [number, reader] of fieldsIn(bytes)) {
    if (code.startsWith("@")) list.push(valueOf(code.slice(1), reader));
    else if (code === "T" || code === "D" || (code === "I" && number < 3)) numbers.set(number, reader.int64());
    else texts.set(number, reader.view());
  }
  switch (code[0]) {
    case "@":
      return list;
    case "T":
      return numbers.size === 0 ? null : timeText(numbers.get(1) ?? 0);
    case "D":
      return formatDuration((numbers.get(1) ?? 0) / 1e6);
    case "I":
      return numbers.get(1) === 1 ? utf8Text(texts.get(3) ?? bytes.subarray(0, 0)) : numbers.get(2) ?? 0;
    case "R":
      return jsonOf(texts.get(1) ?? bytes.subarray(0, 0));
    default:
      return utf8Text(texts.get(1) ?? bytes.subarray(0, 0));
  }
}

function timeText(seconds: number): Value {
  const time = new Date(seconds * 1000);
  return Number.isNaN(time.getTime()) ? seconds : time.toISOString().replace(".000Z", "Z");
}

function jsonOf(bytes: Uint8Array): Value {
  try {
    return JSON.parse(utf8Text(bytes));
  } catch {
    return base64(bytes);
  }
}
