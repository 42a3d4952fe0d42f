import { expect, test } from "bun:test";
import { withoutManagedFields } from "../../../src/client/inspect/managed_fields.ts";
import { type Value, yamlText } from "../../../src/client/kubernetes/yaml.ts";

const managedFields: Value = [{ manager: "helm", fieldsV1: { "f:data": { "f:a": {} } } }, { manager: "a\n\nb" }];

test.each(
  [
    ["Kubernetes", yamlText],
    ["JSON", (value: Value) => JSON.stringify(value, undefined, 2)],
  ] as const,
)("in %s, only the managedFields of the object's metadata are hidden", (format, show) => {
  const hidden = (value: Value): string => withoutManagedFields(show(value), format);
  const spec = { managedFields };
  const plain = { metadata: { name: "a" }, spec };
  expect(hidden({ metadata: { managedFields, name: "a" }, spec })).toBe(show(plain));
  expect(hidden(plain)).toBe(show(plain));
  expect(hidden({ metadata: { name: "a", managedFields } })).not.toContain("manager");
});
