/**
 * Lists the names that the reference of a version shows, such as "flag keelson get --prefix". The reference is generated
 * from the code, and `.ci/run` checks that it is current, so a name on its pages exists.
 */

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { DescEnum, DescFile, DescMessage } from "@bufbuild/protobuf";

export async function namesIn(checkout: string): Promise<Set<string>> {
  const page = (name: string) => readFileSync(join(checkout, "docs/reference", `${name}.md`), "utf8");
  const schema = JSON.parse(readFileSync(join(checkout, "deploy/helm/keelson/values.schema.json"), "utf8"));
  return new Set([
    ...matches(page("flags"), /^\| `(--[\w-]+)`/gm).map((flag) => `flag member ${flag}`),
    ...matches(page("flags") + page("commands"), /`((?:ETCD|ETCDCTL|KEELSON)_\w+)`/g).map((name) => `variable ${name}`),
    ...commandNames(page("commands")),
    ...matches(page("api"), /`(\/v3\/[\w/-]+)`/g).map((path) => `route ${path}`),
    ...matches(page("conditions"), /^\| <a id="\w+"><\/a>`(\w+)`/gm).map((code) => `condition ${code}`),
    ...matches(page("errors"), /^\| `([A-Z_]+)`/gm).map((reason) => `error ${reason}`),
    ...metricNames(page("metrics")),
    ...clientNames(page("client")),
    ...await protoNames(checkout),
    ...chartNames("", schema),
  ]);
}

function matches(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map(([, captured]) => captured);
}

function sectionsOf(page: string, heading: RegExp): { title: string; text: string }[] {
  return page.split(heading).slice(1).map((text) => ({ title: text.slice(0, text.indexOf("\n")), text }));
}

function commandNames(page: string): string[] {
  return sectionsOf(page, /^###? /m).flatMap(({ title, text }) => {
    const command = title.startsWith("keelson") ? title : "keelson";
    const flags = matches(text, /^\| `((?:-\w, )?--[\w-]+)/gm).flatMap((names) => names.split(", "));
    return [`command ${command}`, ...flags.map((flag) => `flag ${command} ${flag}`)];
  });
}

function metricNames(page: string): string[] {
  return [...page.matchAll(/^\| `(\w+)` +\| (\w+) +\|([^|]*)\|/gm)].flatMap(([, name, type, labels]) => [
    `metric ${name} ${type}`,
    ...matches(labels, /(\w+)/g).map((label) => `metric ${name} label ${label}`),
  ]);
}

function clientNames(page: string): string[] {
  return sectionsOf(page, /^### /m).flatMap(({ title, text }) => [
    `client ${title}`,
    ...matches(text, /^- `(?:readonly |static )*(\w+)/gm).map((member) => `client ${title}.${member}`),
  ]);
}

/** `buf breaking` checks the numbers and types. */
async function protoNames(checkout: string): Promise<string[]> {
  const paths = globSync("src/gen/**/*_pb.ts", { cwd: checkout });
  const modules = await Promise.all(paths.map((path) => import(join(checkout, path))));
  const files = modules.flatMap((module) => Object.values<DescFile>(module)).filter(({ kind }) => kind === "file");
  return files.flatMap(({ services, messages, enums }) => [
    ...services.flatMap(({ typeName, methods }) => methods.map(({ name }) => `rpc ${typeName}/${name}`)),
    ...[...messages, ...enums].flatMap(typeNames),
  ]);
}

function typeNames(type: DescMessage | DescEnum): string[] {
  if (type.kind === "enum") return type.values.map(({ name }) => `enum ${type.typeName}.${name}`);
  return [
    ...type.fields.map(({ name }) => `field ${type.typeName}.${name}`),
    ...[...type.nestedMessages, ...type.nestedEnums].flatMap(typeNames),
  ];
}

interface ValueSchema {
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, ValueSchema>>;
  readonly items?: ValueSchema;
}

/** Lists each value of the Helm chart with each type or choice that it accepts. The schema refuses all others. */
function chartNames(name: string, { type = [], enum: choices = [], properties = {}, items }: ValueSchema): string[] {
  return [
    ...[type, choices.map((choice) => `= ${choice}`)].flat().map((accepted) => `chart ${name || "."} ${accepted}`),
    ...Object.entries(properties).flatMap(([key, schema]) => chartNames(`${name}.${key}`, schema)),
    ...items === undefined ? [] : chartNames(`${name}[]`, items),
  ];
}
