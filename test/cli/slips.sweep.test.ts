/**
 * Tries ordinary slips on every flag that etcd and its tools lack. The flags come from their tables, so future ones are
 * covered. Each slip must be refused, be warned of, or mean what it says.
 */

import { expect, test } from "bun:test";
import { isDeepStrictEqual } from "node:util";
import { findTool } from "../../src/cli/tools.ts";
import { readFileSettings } from "../../src/config/flags/file.ts";
import { fileKey, findFlag, type Flag, FLAGS, variableNames } from "../../src/config/flags/mod.ts";
import { makeConfig, parseArguments, readEnvironment, Settings } from "../../src/config/mod.ts";
import { type Command, findCommand, flagsOf, parseFlags } from "../../src/terminal/command_line/mod.ts";

type AnyFlag = { name: string; kind: string; choices?: readonly string[]; isSecret?: boolean };
/** An undefined value stands for a missing one, so that the next flag follows at once. */
type Values = (string | undefined)[];
type Slip = { slip: string; values: Values; mayBeSilent?: boolean };
type Read = (values: Values) => { warnings: readonly unknown[]; value: unknown };

/** Two valid values for the flags whose kind does not suggest any. */
const EXAMPLES: Record<string, string[]> = {
  "backup-to": ["s3://bucket/a", "s3://bucket/b"],
  "restore-from": ["s3://bucket/c", "s3://bucket/d"],
  "auth-oidc-issuer": ["https://a.test", "https://b.test"],
  "audit-log-rotation-config-json": ['{"maxsize":1}', '{"maxsize":2}'],
  "join-user": ["a:pw", "b:pw"],
  "cluster-size": ["3", "5"],
  "front-threads": ["1", "2"],
};

function examplesOf({ name, kind, choices }: AnyFlag): readonly string[] {
  if (name in EXAMPLES) return EXAMPLES[name];
  if (kind === "choice") return choices!;
  if (kind === "bool") return ["true", "false"];
  if (kind === "duration") return ["30h", "40h"];
  if (["list", "set", "strings"].includes(kind)) return ["a.test,b.test", "c.test,d.test"];
  return kind === "string" ? ["a.test", "b.test"] : ["300000000", "400000000"];
}

/** Returns the values that each slip gives the flag, and whether the result may silently equal that of `good`. */
function slipsOf(flag: AnyFlag): Slip[] {
  const [good, other] = examplesOf(flag);
  return [
    { slip: "empty", values: [""] },
    // The spaces may be part of a password.
    ...flag.isSecret ? [] : [{ slip: "spaces around", values: [` ${good} `], mayBeSilent: true }],
    ...good.includes(",") ? [{ slip: "spaces at commas", values: [good.replace(",", " , ")], mayBeSilent: true }] : [],
    ...good.includes(",") ? [{ slip: "empty entry", values: [`${good},`] }] : [],
    { slip: "next flag", values: [undefined] },
    { slip: "repeat", values: [good, other] },
    ...flag.kind === "duration" ? [{ slip: "no unit", values: ["30"] }] : [],
  ];
}

/** Returns "refused", "warned", "as meant" or "SILENT". `read` returns the value and the warnings, or throws. */
function outcomeOf(read: Read, flag: AnyFlag, { values, mayBeSilent }: Slip) {
  let result;
  try {
    result = read(values);
  } catch (error) {
    expect(String(error).toLowerCase().replaceAll("_", "-")).toContain(flag.name.replace(/^client-cert-/, ""));
    return "refused";
  }
  if (result.warnings.length > 0) return "warned";
  if (mayBeSilent && isDeepStrictEqual(result.value, read([examplesOf(flag)[0]]).value)) return "as meant";
  const isAppended = values.length > 1 && isDeepStrictEqual(result.value, values.join().split(","));
  return isAppended ? "as meant" : "SILENT";
}

/** The settings that some flag requires. A flag is tried with the first of these that accepts it. */
const COMPANIONS = [
  [],
  ["--backup-to=s3://bucket/z"],
  ["--audit-log=audit.log"],
  ["--auth-oidc-issuer=https://z.test", "--auth-oidc-audience=z"],
  ["--secret-file=secret", "--cert-file=crt", "--key-file=key"],
  ["--cluster-peers=a.test,b.test,c.test", "--backup-to=s3://bucket/z"],
  ["--join=z.test"],
];

function parse(args: string[], settings: Settings) {
  const parsed = parseArguments(args, settings);
  if (parsed.kind === "error") throw new Error(parsed.message);
  expect(parsed).toEqual({ kind: "parsed", rest: [] });
}

/** Each source reads values of a flag into settings. */
const SOURCES: Record<string, (flag: Flag, values: Values, settings: Settings) => void> = {
  flag: ({ name }, values, settings) =>
    parse(
      values.flatMap((value) => value === undefined ? [`--${name}`, "--pre-vote"] : `--${name}=${value}`),
      settings,
    ),
  variable: ({ name }, values, settings) =>
    readEnvironment(Object.fromEntries(values.map((value, at) => [variableNames(name)[at], value])), settings),
  file: ({ name, kind }, values, settings) => {
    const [key, group] = fileKey(name)!.toReversed();
    const isPlain = (value = "") =>
      value === "" || (!["string", "list", "set"].includes(kind) && value === value.trim());
    const lines = values.map((value) => `  ${key}: ${isPlain(value) ? value : JSON.stringify(value)}\n`);
    readFileSettings((group ? `${group}:\n` : "") + lines.join(""), settings);
  },
};

function memberReader(flag: Flag, source: string) {
  const readWith = (companions: string[]): Read => (values) => {
    const settings = new Settings();
    parse(companions.filter((argument) => !argument.startsWith(`--${flag.name}=`)), settings);
    SOURCES[source](flag, values, settings);
    makeConfig(settings);
    const warnings = settings.verdicts.messages().filter(([level]) => level === "warn");
    return { warnings, value: settings.value(flag.name) };
  };
  return COMPANIONS.map(readWith).find((read) => {
    try {
      return read([examplesOf(flag)[0]]).warnings.length === 0;
    } catch {
      return false;
    }
  });
}

function isPossible({ name, kind }: AnyFlag, source: string, { slip }: Slip) {
  if (slip === "next flag") return source === "flag" && kind !== "bool";
  return slip !== "repeat" || source !== "variable" || variableNames(name).length > 1;
}

function commandPaths(path: Command[]): Command[][] {
  return [path, ...(path.at(-1)!.subcommands ?? []).flatMap((command) => commandPaths([...path, command]))];
}

function commandReader(path: Command[], { name }: AnyFlag): Read {
  return (values) => {
    const flags = flagsOf(path);
    parseFlags(values.flatMap((value) => value === undefined ? [`--${name}`, "--debug"] : `--${name}=${value}`), flags);
    return { warnings: flags.warnings, value: flags.value(name) };
  };
}

function expectNoneSilent(rows: { name: string; outcome: string }[], countMin: number) {
  const counts = Object.entries(Object.groupBy(rows, ({ outcome }) => outcome));
  if (process.env.SLIP_COUNTS) console.log(counts.map(([outcome, group]) => `${group!.length} ${outcome}`).join(", "));
  expect(rows.filter(({ outcome }) => outcome === "SILENT").map(({ name }) => name)).toEqual([]);
  expect(rows.length).toBeGreaterThan(countMin);
}

test("no slip in a member's own flag, variable or file key passes silently", () => {
  const rows = FLAGS.filter(({ isOwn }) => isOwn).flatMap((flag) =>
    Object.keys(SOURCES).flatMap((source) => {
      const read = memberReader(flag, source)!;
      expect(read, `an example for --${flag.name}`).toBeDefined();
      return slipsOf(flag).filter((slip) => isPossible(flag, source, slip)).map((slip) => ({
        name: `${flag.name} as a ${source}: ${slip.slip}`,
        outcome: outcomeOf(read, flag, slip),
      }));
    })
  );
  expectNoneSilent(rows, 500);
});

test("no slip in an own flag of a command passes silently", () => {
  const root = findTool("keelson", ["status"])!;
  const rows = commandPaths([root]).flatMap((path) =>
    flagsOf(path).flags().filter(({ name, isOwn }) => isOwn && (name !== "secret-file" || path.length === 1))
      .flatMap((flag) =>
        slipsOf(flag).filter((slip) => isPossible(flag, "flag", slip)).map((slip) => ({
          name: `${path.map(({ name }) => name).join(" ")} --${flag.name}: ${slip.slip}`,
          outcome: outcomeOf(commandReader(path, flag), flag, slip),
        }))
      )
  );
  expectNoneSilent(rows, 400);
});

test("every command with flags is etcd's, or is marked as our own", () => {
  const namesIn = (program: string) => findTool(program, ["status"])!.subcommands!.map(({ name }) => name);
  const etcds = [...namesIn("etcdctl"), ...namesIn("etcdutl"), "gateway", "grpc-proxy"];
  const commands = findTool("keelson", ["status"])!.subcommands!;
  expect(commands.filter(({ name, isOwn }) => !isOwn !== etcds.includes(name))).toEqual([]);
});

function doubtsOf(args: string[], environment = {}) {
  const settings = new Settings();
  parse(args, settings);
  readEnvironment(environment, settings);
  return makeConfig(settings).doubts;
}

test("a doubt about access or the backup is sensitive, and etcd's own flags and variables draw none", () => {
  expect(doubtsOf(["--name=", "--name=a", "--cert-file="], { ETCD_WAL_DIR: "" })).toEqual([]);
  expect(doubtsOf(["--audit-log=${DIR}/audit"], { KEELSON_FRONT_THREADS: "", ETCD_BACKUP_TO: "" })).toEqual([
    { setting: "--audit-log", slip: "unexpanded", isSensitive: true },
    { setting: "KEELSON_FRONT_THREADS", slip: "empty", isSensitive: false },
    { setting: "ETCD_BACKUP_TO", slip: "empty", isSensitive: true },
  ]);
  expect(doubtsOf([], { KEELSON_BACKUP_TO: "", ETCD_BACKUP_TO: "s3://bucket" })).toEqual([]);
});

test("one of etcd's flags cannot swallow one of ours, and is reported if it swallows another of etcd's", () => {
  expect(() => doubtsOf(["--data-dir", "--secret-file=secret"])).toThrow("--data-dir has no value");
  expect(doubtsOf(["--name", "--client-cert-auth"])).toEqual([
    { setting: "--name", slip: "swallowing", isSensitive: true },
  ]);
  expect(doubtsOf(["--audit-log=--audit-strict"])).toEqual([]);
});

test("a flag that is joined to the value of another is reported by a member, and refused by a command", () => {
  expect(() => doubtsOf(["--data-dir=d --secret-file=s"])).toThrow("would run without --secret-file");
  expect(doubtsOf(["--data-dir=d --backup-interval=1s", "--name=a --b"])).toEqual([
    { setting: "--data-dir", slip: "joined", isSensitive: true },
  ]);
  expect(() => doubtsOf([], { KEELSON_BACKUP_TO: "s3://b/p --backup-key-file=key" })).toThrow(
    "without --backup-key-file",
  );
  const { path } = findCommand(findTool("keelson", ["import"])!, ["import"]);
  expect(() => parseFlags(["--plan-file=p --dry-run"], flagsOf(path))).toThrow("has another flag inside its value");
});

test("a list of allowed names that restricts nothing is refused, and an empty one is reported", () => {
  expect(() => doubtsOf(["--client-cert-allowed-cn=a"])).toThrow("restricts nothing");
  const settings = new Settings();
  readFileSettings("tls-san: []\nclient-transport-security: {allowed-cn: []}", settings);
  expect(settings.verdicts.doubts()).toMatchObject([{ slip: "empty", isSensitive: true }]);
});

test("a list of allowed names with only empty entries still allows no client", () => {
  const settings = new Settings();
  settings.set(findFlag("client-cert-allowed-cn")!, ",", "flag");
  expect(settings.list("client-cert-allowed-cn")).toEqual(["", ""]);
});

test("a later YAML document is reported, and refused if only it sets access or the backup", () => {
  const read = (text: string) => {
    const settings = new Settings();
    readFileSettings(text, settings);
    return settings.verdicts.doubts().map(({ slip }) => slip);
  };
  expect(read("---\nname: a\n---\n# nothing\n")).toEqual([]);
  expect(read("name: a\n---\nlog-level: debug\n")).toEqual(["laterDocument"]);
  expect(read("secret-file: a\n---\nsecret-file: b\n")).toEqual(["laterDocument"]);
  const group = "client-transport-security:\n ";
  expect(() => read(`${group} cert-file: a\n---\n${group} client-cert-auth: true\n`)).toThrow(
    ".client-cert-auth would",
  );
  expect(read("name: a\n---\nother: &loop {again: *loop, unknown: *anchor}\n")).toEqual(["laterDocument"]);
  for (const lost of ["secret-file: a", "Backup-To: s3://b", "client-transport-security: {client-cert-auth: true}"]) {
    expect(() => read(`name: a\n---\n${lost}\n`)).toThrow("only the first YAML document is read");
    expect(() => read(`---\n---\n${lost}\n`)).toThrow("only the first YAML document is read");
  }
});

test.each([
  ["socket-options:\n  secret-file: a", "socket-options.secret-file"],
  ["security:\n  secret_file: a", "security.secret_file"],
  ["backup-retension: 90d", "backup-retension"],
])("a misplaced or misspelled setting for access or the backup is reported: %j", (text, setting) => {
  const settings = new Settings();
  readFileSettings(`${text}\nunknown: 1\n`, settings);
  expect(settings.verdicts.doubts()).toEqual([{ setting, slip: "unrecognized", isSensitive: true }]);
});

test("a misspelled variable of the backup is reported", () => {
  expect(doubtsOf([], { KEELSON_BACKUP_RETENSION: "90d", KEELSON_OTHER: "1" })).toEqual([
    { setting: "KEELSON_BACKUP_RETENSION", slip: "unrecognized", isSensitive: true },
  ]);
});

test("the last value of a repeated protection is judged as if it were the only one", () => {
  const backup = ["--backup-to=s3://bucket", "--backup-key-file=key"];
  expect(() => doubtsOf(["--secret-file=secret", "--secret-file="])).toThrow("--secret-file is empty");
  expect(() => doubtsOf([...backup, "--backup-key-file="])).toThrow("would run without --backup-key-file");
  expect(() => doubtsOf(["--name=a", "--name=b --secret-file=s"])).toThrow("would run without --secret-file");
  expect(doubtsOf(["--audit-log=", "--audit-log=a", "--audit-log=a"])).toMatchObject([{ slip: "repeated" }]);
  const settings = new Settings();
  readFileSettings("secret-file: secret\nsecret-file: ''\n", settings);
  expect(() => makeConfig(settings)).toThrow("would run without --secret-file");
});

test("a group that a file has twice is reported, since the second replaces the first", () => {
  const settings = new Settings();
  const group = "client-transport-security";
  readFileSettings(`${group}: {client-cert-auth: true}\n${group}: {cert-file: a}\nname: a\nname: a\n`, settings);
  expect(settings.verdicts.doubts()).toEqual([{ setting: group, slip: "repeated", isSensitive: true }]);
});

test("a file that an earlier `keelson config` wrote, with nanoseconds, keeps its meaning", () => {
  const settings = new Settings();
  readFileSettings("backup-retention: 604800000000000\nbackup-interval: 500000000\nscrub-interval: 0\n", settings);
  expect(["backup-retention", "backup-interval", "scrub-interval"].map((name) => settings.number(name)))
    .toEqual([7 * 86_400_000, 500, 0]);
  for (const count of ["604800", "2592000", "604800000"]) {
    expect(() => readFileSettings(`backup-retention: ${count}`, new Settings())).toThrow("has no unit");
  }
});
