import { expect, test } from "bun:test";
import { readFileSettings } from "../../../src/config/flags/file.ts";
import { checkOverridden, fileKey, FLAGS, parseArguments, Settings } from "../../../src/config/flags/mod.ts";

function start(file: string, args: string[], environment: Record<string, string> = {}): void {
  const [flags, settings] = [new Settings(), new Settings()];
  parseArguments(args, flags);
  readFileSettings(file, settings);
  checkOverridden(flags, environment, settings);
}

test("every file of the groups for TLS and authentication is refused beside a configuration file that lacks it", () => {
  const names = FLAGS.filter(({ name, group }) => /^(Security|Authentication)$/.test(group) && name.endsWith("-file"))
    .map(({ name }) => name);
  expect(names).toContain("client-crl-file");
  for (const name of names) {
    expect(() => start("auth-oidc-issuer: https://a", [`--${name}=f`])).toThrow(`would run without --${name}`);
  }
});

test("a flag of any group that is about a credential, TLS or what a port serves is refused until the file has it", () => {
  const about = /TLS|certificate|CA bundle|Private key|password|Auth token|^Serve |backup/i;
  const flags = FLAGS.filter(({ name, help, kind, defaultText }) =>
    about.test(help) && (kind === "bool" || (kind === "string" && defaultText === "")) && name !== "backup-to"
  );
  expect(flags.map(({ name }) => name))
    .toEqual(expect.arrayContaining(["discovery-cacert", "join-token", "enable-pprof", "enable-grpc-gateway"]));
  const needed = { "backup-to": "file:///b", "auth-oidc-issuer": "https://a" };
  for (const { name, kind, defaultText } of flags) {
    const value = kind === "bool" ? defaultText === "false" : "x";
    const args = [`--${name}=${value}`];
    expect(() => start(JSON.stringify(needed), args)).toThrow(`--${name} is ignored`);
    const entry = fileKey(name)!.reduceRight((inner: unknown, key) => ({ [key]: inner }), value) as object;
    expect(() => start(JSON.stringify({ ...needed, ...entry }), args)).not.toThrow();
  }
});

test.each<[string, string[], Record<string, string>, string]>([
  ["", [], { ETCD_CLIENT_CERT_AUTH: "true" }, "set client-transport-security.client-cert-auth in the"],
  ["client-crl-file: old.pem", ["--client-crl-file=new.pem"], {}, "with the file's client-crl-file"],
  ["auth-keep-watches: true", ["--auth-keep-watches=false"], {}, "--auth-keep-watches is ignored"],
  ["", [], { KEELSON_BACKUP_TO: "file:///b" }, "KEELSON_BACKUP_TO is ignored"],
  ["backup-to: file:///b", [], { KEELSON_BACKUP_RETENTION: "720h" }, "KEELSON_BACKUP_RETENTION is ignored"],
  ["listen-client-urls: http://0.0.0.0:2379", ["--listen-client-urls=https://0.0.0.0:2379"], {}, "listen-client-urls"],
  [
    "listen-client-urls: http://0.0.0.0:2379",
    ["--listen-client-urls=https://0.0.0.0:2379,http://127.0.0.1:2379"],
    {},
    "urls",
  ],
  ["listen-client-urls: http://0.0.0.0:2379", ["--listen-client-urls=http://127.0.0.1:2379"], {}, "listen-client-urls"],
  ["listen-client-urls: http://0.0.0.0:2379", ["--listen-client-urls=http://10.0.0.1:2379"], {}, "listen-client-urls"],
  ["listen-peer-urls: http://10.0.0.1:1,http://10.0.0.2:1", ["--listen-peer-urls=http://10.0.0.1:1"], {}, "peer-urls"],
  ["listen-metrics-urls: http://localhost:1", ["--listen-metrics-urls=unix://a:0"], {}, "listen-metrics-urls"],
  ["cluster-peers: a,b,c", ["--listen-client-urls=http://127.0.0.1:2379"], {}, "listen-client-urls"],
  ["", [], { ETCD_CLIENT_CERT_AUTH: "yes" }, "ETCD_CLIENT_CERT_AUTH is ignored"],
])("the file %j refuses %j and %j", (file, args, environment, text) => {
  expect(() => start(file, args, environment)).toThrow(text);
});

test.each<[string, string, string[], Record<string, string>]>([
  ["the same value", "client-crl-file: crl.pem", ["--client-crl-file=crl.pem"], {}],
  ["another path of the same file", "client-crl-file: ./crl.pem", [`--client-crl-file=${process.cwd()}//crl.pem`], {}],
  ["etcd's defaults", "name: a", [], { ETCD_CORS: "*", ETCD_HOST_WHITELIST: "*" }],
  ["a client's secret", "secret-file: /etc/secret", [], { KEELSON_SECRET_FILE: "personal-copy" }],
  ["another order", "client-cert-allowed-cn: [a, b]", ["--client-cert-allowed-cn=b,a"], {}],
  ["a package's listener", "listen-client-urls: http://0.0.0.0:2379", [], {
    ETCD_LISTEN_CLIENT_URLS: "http://127.0.0.1:2379",
  }],
  ["Debian's unit", "name: a", [], { ETCD_NAME: "host", ETCD_DATA_DIR: "/var/lib/etcd/default" }],
  ["an image's listener", "name: a", ["--listen-client-urls=http://0.0.0.0:2379"], {}],
  ["a wildcard", "listen-client-urls: http://[::]:1,unix://a:0", ["--listen-client-urls=http://0.0.0.0:2379"], {}],
  ["the same addresses", "listen-peer-urls: http://[fd00::1]:1,http://localhost:1", [
    "--listen-peer-urls=http://127.0.0.1:1,http://[FD00:0::1]:1",
  ], {}],
  ["a listener that the file leaves on localhost", "name: a", ["--listen-peer-urls=http://10.0.0.1:2380"], {}],
  ["an image's defaults", "client-transport-security: { client-cert-auth: true }", [], {
    ETCD_CLIENT_CERT_AUTH: "false",
    ETCD_AUTO_TLS: "false",
    ETCD_ENABLE_PPROF: "false",
    ETCD_ENABLE_GRPC_GATEWAY: "true",
    ETCD_CERT_FILE: "",
  }],
  ["a script's own variables", "name: a", [], { ETCD_BACKUP_INTERVAL: "1h", ETCD_BACKUP_RETENTION: "seven" }],
])("%s is accepted beside a file", (_, file, args, environment) => {
  expect(() => start(file, args, environment)).not.toThrow();
});
