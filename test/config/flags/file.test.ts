import { expect, test } from "bun:test";
import { FLAGS, Settings } from "../../../src/config/flags/mod.ts";
import { readFileSettings } from "../../../src/config/flags/file.ts";
import { makeConfig } from "../../../src/config/mod.ts";
import { notesOf } from "./notes.ts";

function read(text: string) {
  const settings = new Settings();
  return { notes: notesOf(readFileSettings, text, settings), settings };
}

test("YAML and JSON files hold settings under the flags' names", () => {
  const yaml = 'name: a\nheartbeat-interval: 200\nlog-outputs: [stderr, "x.log"]\nunsafe-no-fsync: true\n';
  const json = '{"name":"a","heartbeat-interval":200,"log-outputs":["stderr","x.log"],"unsafe-no-fsync":true}';
  for (const text of [yaml, json]) {
    const { settings, notes } = read(text);
    expect(settings.string("name")).toBe("a");
    expect(settings.number("heartbeat-interval")).toBe(200);
    expect(settings.list("log-outputs")).toEqual(["stderr", "x.log"]);
    expect(settings.boolean("unsafe-no-fsync")).toBe(true);
    expect(notes).toEqual([]);
  }
});

test("a duration is a number of nanoseconds, or has a unit", () => {
  expect(read("watch-progress-notify-interval: 5000000000").settings.number("watch-progress-notify-interval")).toBe(
    5000,
  );
  expect(read("watch-progress-notify-interval: 5s").settings.number("watch-progress-notify-interval")).toBe(5000);
  expect(() => read("watch-progress-notify-interval: 5 s")).toThrow("a duration such as");
  expect(read("grpc-keepalive-timeout: 10").notes)
    .toMatchObject([{ level: "warn", fields: { key: "grpc-keepalive-timeout" } }]);
});

test("groups of keys stand for the flags they mean", () => {
  const { settings } = read(
    "client-transport-security:\n  cert-file: c.pem\npeer-transport-security:\n  auto-tls: true\n",
  );
  expect(settings.string("cert-file")).toBe("c.pem");
  expect(settings.boolean("peer-auto-tls")).toBe(true);
});

test("a client's common name can be demanded, and may hold a comma", () => {
  const { settings, notes } = read('client-transport-security:\n  allowed-cn: ["Example, Inc.", alice]\n');
  expect(settings.list("client-cert-allowed-cn")).toEqual(["Example, Inc.", "alice"]);
  expect(notes).toEqual([]);
});

test("empty and null values leave the default", () => {
  const { settings } = read("listen-client-urls:\ncors: ''\nname: ~\n");
  expect(settings.all()).toEqual([]);
  expect(read("").settings.all()).toEqual([]);
});

test("keys nobody knows are named, with what they may stand for", () => {
  const text = "nmae: a\nunheard-of: 1\nsocket-option: {}\nsocket-options:\n  reuse: true\n";
  expect(read(text).notes.map(({ fields }) => fields)).toEqual([{
    keys: [
      "nmae (name?)",
      "unheard-of",
      "socket-option (socket-options?)",
      "socket-options.reuse (reuse-port or reuse-address?)",
    ],
  }]);
});

test("of a file with a typing error in every key none is passed over", () => {
  const keys = FLAGS.map(({ name }) => `${name}xx`);
  const [note, ...others] = read(keys.map((key) => `${key}: 1\n`).join("")).notes;
  expect(others).toEqual([]);
  expect((note!.fields!["keys"] as string[]).map((text) => text.split(" ")[0]!)).toEqual(keys);
});

test("a value of the wrong kind is refused with its key", () => {
  expect(() => read("heartbeat-interval: soon")).toThrow('or a duration such as 500ms or 2s, not "soon"');
  expect(() => read("pre-vote: 3")).toThrow("pre-vote must be true or false, not 3");
  expect(() => read("listen-client-urls: foo")).toThrow("URL scheme must be http, https, unix, or unixs: foo");
  expect(() => read("socket-options: 3")).toThrow("socket-options must be a mapping");
  expect(() => read("- a\n- b\n")).toThrow("the file must be a mapping");
});

test.each([
  ["enable-pprof: yes", "enable-pprof", true],
  ["pre-vote: Off", "pre-vote", false],
  ["console: off", "console", "off"],
  ["quota-backend-bytes: 8_589_934_592", "quota-backend-bytes", 8589934592],
  ["quota-backend-bytes: 8e9", "quota-backend-bytes", 8e9],
  ["quota-backend-bytes: -1", "quota-backend-bytes", -1],
  ["quota-backend-bytes: 9223372036854775807", "quota-backend-bytes", Number.MAX_SAFE_INTEGER],
  ["max-txn-ops: 0x100", "max-txn-ops", 256],
  ["max-txn-ops: 0100", "max-txn-ops", 64],
  ["name: a\nname: b", "name", "b"],
  ["name: a\n---\nname: b", "name", "a"],
  ["name: a\nname:", "name", "default"],
  ["name: !!str 12\r\nmax-wals: 5\r\n...", "name", "12"],
  ["Data-Dir: mine", "data-dir", "mine"],
  ["name: a\nNAME: b", "name", "a"],
  ["base: &base {name: a}\n<<: *base", "name", "a"],
  ["<<: [{name: a}, {name: b}]", "name", "a"],
  ["<<: {name: a}\nname: b", "name", "b"],
  ["name: a\n<<: {name: b}", "name", "b"],
  ["tls: &tls {Auto-TLS: on}\nPeer-Transport-Security:\n  <<: *tls", "peer-auto-tls", true],
  ["initial-cluster-state: ''", "initial-cluster-state", "new"],
  ["ClientTLSInfo: {CRLFile: revoked.crl}", "client-crl-file", "revoked.crl"],
  ["PeerTLSInfo: {CRLFile: revoked.crl}", "peer-crl-file", "revoked.crl"],
  ["discovery-config: {client: {auth: {username: u}}}", "discovery-user", "u"],
])("%j is read as etcd reads it", (text, flag, value) => {
  expect(read(text).settings.value(flag)).toBe(value);
});

test.each([
  "auth-token: ''\nv2-deprecation: whatever\nlog-format: ''\nmetrics: ''\nlog-level: ''\nwal-dir: ''",
  "tls-min-version: ''\nauto-compaction-retention: ''\nfeature-gates: ''",
  "log-outputs: []\ncipher-suites: []\nclient-transport-security: {}",
  "self-signed-cert-validity: 0\npeer-transport-security: {auto-tls: yes}",
  "enable-v2: true\nproxy: 'off'\nproxy-failure-wait: 5000\ndiscovery: ''\ndiscovery-fallback: proxy\ndebug: false",
  "raft-read-timeout: 10s\nexperimental-corrupt-check-time: 5m\nunknown: {nested: [1, 2]}",
])("%j is accepted, as by etcd", (text) => {
  expect(makeConfig(read(text).settings).dataDir).toBe("default.etcd");
});

test.each([
  "max-wals: '5'",
  "pre-vote: 'true'",
  "corrupt-check-time: 5y",
  "data-dir: [a]",
  "initial-cluster-state: other",
  "name: a\n\tdata-dir: tab",
])("%j is refused, as by etcd", (text) => {
  expect(() => makeConfig(read(text).settings)).toThrow();
});

test("a mapping that merges itself, an unknown anchor and a fraction are errors", () => {
  expect(() => read("&all {<<: *all}")).toThrow("merges itself");
  expect(() => read("name: *missing")).toThrow("missing");
  expect(() => read("max-txn-ops: 1.5")).toThrow("max-txn-ops must be an integer of at least 0, not 1.5");
});

test("a line may end in CR alone, as in YAML's specification", () => {
  expect(read("name: a\rdata-dir: d\r").settings.string("data-dir")).toBe("d");
});
