/** The type, constructor and decoder of a request. They keep the invariants in src/transport/wire/mod.ts. */
import type { DescEnumValue, DescField, DescMessage } from "@bufbuild/protobuf";
import { WireType } from "@bufbuild/protobuf/wire";
import { createImportSymbol, type GeneratedFile, type Printable } from "@bufbuild/protoplugin";
import { tagOf } from "./constants.ts";
import { flagName, flagsOf, propertiesOf, scalarOf, type ValueType } from "./properties.ts";

const READER = createImportSymbol("WireReader", "../base/varint.js");
const ZERO: Readonly<Record<ValueType, Printable>> = {
  number: "0",
  bigint: "0n",
  boolean: "false",
  string: '""',
  Uint8Array: createImportSymbol("EMPTY_BYTES", "../base/bytes.js"),
};

export function printType(file: GeneratedFile, message: DescMessage): void {
  file.print(`\n/** A decoded ${message.typeName}. */\nexport interface ${message.name} {`);
  for (const { name, type, comment } of propertiesOf(message)) {
    if (comment !== undefined) file.print(file.jsDoc(comment.trim(), "  "));
    file.print(`  ${name}: ${type};`);
  }
  file.print("}");
}

export function printDecoder(file: GeneratedFile, message: DescMessage): void {
  const { name } = message;
  const type = file.import(name, `./fields/${message.file.proto.package}.js`, true);
  printConstructor(file, message, type);
  file.print`
/** Byte fields are views of the input. Throws WireError. */
export function decode${name}(bytes: Uint8Array): ${type} {
  return read${name}(new ${READER}(bytes), new${name}());
}

/** Merges the reader's fields into the request, and returns the request. Throws WireError. */
export function read${name}(reader: ${READER}, request: ${type}): ${type} {
  for (let tag = reader.nextTag(); tag !== 0; tag = reader.nextTag()) {
    switch (tag) {`;
  for (const field of message.fields) {
    const flags = flagsOf(field);
    if (flags === undefined) printScalarCase(file, field);
    else printFlagCases(file, field, flags);
  }
  file.print`      default:
        reader.skip(tag);
    }
  }
  return request;
}`;
}

/** One literal has every property, so all requests of a type have one shape. The key range can be passed in. */
function printConstructor(file: GeneratedFile, message: DescMessage, type: Printable): void {
  const properties = propertiesOf(message);
  const passed = properties.filter(({ name }) => name === "key" || name === "rangeEnd");
  const parameters = passed.map(({ name, type }, i) => [i === 0 ? "" : ", ", `${name}: ${type} = `, ZERO[type]]);
  file.print(`\nexport function new${message.name}(`, parameters, "): ", type, " {\n  return {");
  for (const each of properties) {
    file.print("    ", each.name, passed.includes(each) ? "" : [": ", ZERO[each.type]], ",");
  }
  file.print("  };\n}");
}

/** A member of a oneof resets the others, so each property has the value that Go's getter returns. */
function printScalarCase(file: GeneratedFile, field: DescField): void {
  file.print`      case ${tagOf(field)}:`;
  for (const member of field.oneof?.fields ?? [field]) {
    const { type, method } = scalarOf(member);
    file.print`        request.${member.localName} = ${member === field ? `reader.${method}()` : ZERO[type]};`;
  }
  file.print`        break;`;
}

/** A decoder must accept a repeated enum both unpacked and packed. */
function printFlagCases(file: GeneratedFile, field: DescField, flags: readonly DescEnumValue[]): void {
  const readOne = (reader: string, indent: string): string =>
    [
      `const value = ${reader}.int32();`,
      ...flags.map((flag) => `if (value === ${flag.number}) request.${flagName(flag)} = true;`),
    ].join(`\n${indent}`);
  file.print`      case ${tagOf(field, WireType.Varint)}: {
        ${readOne("reader", " ".repeat(8))}
        break;
      }
      case ${tagOf(field, WireType.LengthDelimited)}:
        for (const packed = reader.message(); packed.position < packed.end;) {
          ${readOne("packed", " ".repeat(10))}
        }
        break;`;
}
