import { expect, test } from "bun:test";
import { checkOverridden, findFlag, FLAGS, readEnvironment, Settings } from "../../../src/config/flags/mod.ts";
import { readFileSettings } from "../../../src/config/flags/file.ts";
import { notesOf } from "./notes.ts";

test("a variable sets what no flag has set", () => {
  const settings = new Settings();
  const notes = notesOf(readEnvironment, { ETCD_DATA_DIR: "/d", PATH: "/bin" }, settings);
  expect(settings.string("data-dir")).toBe("/d");
  expect(notes).toEqual([{
    level: "info",
    message: "recognized and used environment variable",
    fields: { "variable-name": "ETCD_DATA_DIR", "variable-value": "/d" },
  }]);
});

test("an empty variable counts as unset", () => {
  const settings = new Settings();
  readEnvironment({ ETCD_NAME: "" }, settings);
  expect(settings.isSet("name")).toBe(false);
});

test("a variable and a flag for the same setting do not go together", () => {
  const settings = new Settings();
  settings.set(findFlag("name")!, "a", "flag");
  expect(() => readEnvironment({ ETCD_NAME: "b" }, settings)).toThrow(
    "conflicting environment variable is shadowed by corresponding command-line flag",
  );
});

test("an unknown variable is named, without its value, which may be a password", () => {
  const notes = notesOf(readEnvironment, { ETCD_NAMED: "secret" });
  expect(notes.map((note) => note.message)).toEqual(["unrecognized environment variable"]);
  expect(JSON.stringify(notes)).not.toContain("secret");
});

test("the warning about ETCD_VALUE_CACHE_BYTES names the right variable", () => {
  const [note] = notesOf(readEnvironment, { ETCD_VALUE_CACHE_BYTES: "1GB" });
  expect(note.fields).toMatchObject({ advice: "use KEELSON_VALUE_CACHE_BYTES" });
});

test("a value that cannot be read is refused in etcd's words", () => {
  expect(() => readEnvironment({ ETCD_HEARTBEAT_INTERVAL: "x" }, new Settings()))
    .toThrow('invalid value "x" for ETCD_HEARTBEAT_INTERVAL: parse error');
});

test("each own flag has a KEELSON_ variable, which takes precedence over a released ETCD_ one", () => {
  for (const { name, defaultText } of FLAGS.filter(({ isOwn }) => isOwn)) {
    const settings = new Settings();
    const needed = { KEELSON_BACKUP_TO: "/b", KEELSON_AUDIT_LOG: "a", KEELSON_AUTH_OIDC_ISSUER: "https://i" };
    readEnvironment(
      { ...needed, [`KEELSON_${name.toUpperCase().replaceAll("-", "_")}`]: defaultText || "x" },
      settings,
    );
    expect([name, settings.isSet(name)]).toEqual([name, true]);
  }
  const settings = new Settings();
  const notes = notesOf(
    readEnvironment,
    { ETCD_MAX_CALLS: "1", KEELSON_MAX_CALLS: "2", ETCD_FRONT_THREADS: "1" },
    settings,
  );
  expect([settings.number("max-calls"), settings.number("front-threads")]).toEqual([2, 1]);
  expect(notes[0].fields).toEqual({
    "environment-variable": "ETCD_MAX_CALLS",
    reason: "KEELSON_MAX_CALLS is given, too",
  });
  expect(() => readEnvironment({ KEELSON_MAX_CALLS: "many" }, new Settings())).toThrow("KEELSON_MAX_CALLS");
});

test("an unknown KEELSON_ variable is reported, except those that Kubernetes sets for a Service", () => {
  const ofService = { KEELSON_PORT: "tcp://a:1", KEELSON_PEERS_SERVICE_HOST: "a", KEELSON_PORT_2379_TCP_ADDR: "a" };
  const notes = notesOf(readEnvironment, { ...ofService, KEELSON_DATA_DIR: "/d", KEELSON_BACKUP_TOO: "/b" });
  expect(notes.map(({ fields }) => fields?.advice)).toEqual(["use ETCD_DATA_DIR", "use KEELSON_BACKUP_TO"]);
});

test("the variables of a Service named etcd are reported without advice", () => {
  const ofService = { ETCD_PORT: "tcp://a:1", ETCD_SERVICE_HOST: "a", ETCD_PORT_2379_TCP_ADDR: "a" };
  const notes = notesOf(readEnvironment, { ...ofService, ETCD_CROS: "*" });
  expect(notes.map(({ fields }) => fields?.advice)).toEqual([undefined, undefined, undefined, "use ETCD_CORS"]);
});

test.each([
  ["ETCD_SECRET_FILE", "KEELSON_SECRET_FILE"],
  ["KEELSON_SECRET", "KEELSON_SECRET_FILE"],
  ["KELSON_SECRET_FILE", "KEELSON_SECRET_FILE"],
  ["KEELSON_SECERT_FILE", "KEELSON_SECRET_FILE"],
  ["ETCD_AUTH_USERS_FILE", "KEELSON_AUTH_USERS_FILE"],
  ["KEELSON_CLIENT_CERT_AUTH", "ETCD_CLIENT_CERT_AUTH"],
  ["ETCD_TRUSTED_CAFILE", "ETCD_TRUSTED_CA_FILE"],
  ["KEELSON_ROOT_PASSWORD", "ETCD_ROOT_PASSWORD"],
])("%s prevents the start, unless %s is set too", (written, meant) => {
  for (const read of [readEnvironment, checkOverridden.bind(null, new Settings())]) {
    expect(() => read({ [written]: "true" }, new Settings())).toThrow(`looks like the security setting ${meant}`);
  }
  readEnvironment({ [written]: "true", [meant]: "true" }, new Settings());
});

test("variables of other programs do not prevent the start", () => {
  const names = ["ETCD_CORES", "ETCD_CA_FILE", "ETCD_ENV_FILE", "ETCDCTL_CERT_FILE", "SECRET_FILE", "ETCD_CACERT"];
  const notes = notesOf(readEnvironment, Object.fromEntries(names.map((name) => [name, "1"])));
  expect(notes).toHaveLength(4);
});

test("a near miss of a security key in a file prevents the start", () => {
  const files = [
    "secret_file: s",
    "client-transport-securty: {cert-file: c}",
    "peer-transport-security: {certfile: c}",
  ];
  for (const text of files) {
    expect(() => readFileSettings(text, new Settings())).toThrow("looks like the security setting");
  }
  expect(notesOf(readFileSettings, "data_dir: d")).toHaveLength(1);
});

test("a KEELSON_ variable that a configuration file overrides is reported", () => {
  expect(notesOf(checkOverridden.bind(null, new Settings()), { KEELSON_MAX_CALLS: "9", ETCD_NAME: "a" }))
    .toMatchObject([
      { level: "warn", fields: { "environment-variable": "KEELSON_MAX_CALLS" } },
    ]);
});
