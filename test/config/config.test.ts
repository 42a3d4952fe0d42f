import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8 } from "../../src/base/bytes.ts";
import { checkBackupFiles, readBackupKeys } from "../../src/config/backup_settings.ts";
import { type Config, makeConfig } from "../../src/config/config.ts";
import { FLAGS, parseArguments, Settings } from "../../src/config/flags/mod.ts";
import { readFileSettings } from "../../src/config/flags/file.ts";

function configOf(args: string[], defaultHost?: string): Config {
  const settings = new Settings();
  expect(parseArguments(args, settings)).toEqual({ kind: "parsed", rest: [] });
  return makeConfig(settings, defaultHost);
}

test("without settings it is etcd's single member on this machine", () => {
  const config = configOf([]);
  expect(config.name).toBe("default");
  expect(config.dataDir).toBe("default.etcd");
  expect(config.memberDir).toBe("default.etcd/member");
  expect(config.walDir).toBe("default.etcd/member/wal");
  expect(config.isWalDirDedicated).toBe(false);
  expect(config.listenClientUrls.map((url) => url.text)).toEqual(["http://localhost:2379"]);
  expect(config.initialCluster).toBe("default=http://localhost:2380");
  expect(config.maxRequestBytes).toBe(1572864);
  expect(config.watchProgressNotifyIntervalMs).toBe(600_000);
  expect(config.compactionBatchLimit).toBe(0);
  expect(config.compactionSleepIntervalMs).toBe(2);
  expect(config.logFormat).toBe("auto");
  expect(Object.isFrozen(config)).toBe(true);
});

test("a name alone names the data directory and the member of the initial cluster", () => {
  const config = configOf(["--name=a"]);
  expect(config.dataDir).toBe("a.etcd");
  expect(config.initialCluster).toBe("a=http://localhost:2380");
});

test("the log may live in a directory of its own", () => {
  const config = configOf(["--data-dir=/d", "--wal-dir=/w"]);
  expect([config.walDir, config.isWalDirDedicated]).toEqual(["/w", true]);
});

test("a member that listens on every address advertises one that others can reach", () => {
  const config = configOf(["--listen-peer-urls=http://0.0.0.0:1234", "--name=a"], "10.0.0.7");
  expect(config.initialAdvertisePeerUrls.map((url) => url.text)).toEqual(["http://10.0.0.7:1234"]);
  expect(config.initialCluster).toBe("a=http://10.0.0.7:1234");
});

test("the minimum interval of pings applies only if it is set", () => {
  expect([[], ["--grpc-keepalive-min-time=5s"]].map((args) => configOf(args).grpcKeepaliveMinTimeMs)).toEqual([
    0,
    5000,
  ]);
});

test("keepalive times of zero are grpc-go's defaults", () => {
  const config = configOf([
    "--grpc-keepalive-min-time=0",
    "--grpc-keepalive-interval=0",
    "--grpc-keepalive-timeout=1s",
  ]);
  expect([config.grpcKeepaliveMinTimeMs, config.grpcKeepaliveIntervalMs, config.grpcKeepaliveTimeoutMs])
    .toEqual([300_000, 7_200_000, 20_000]);
});

test("what etcd refuses is refused in its words", () => {
  const cases: [string[], string][] = [
    [
      [
        "--listen-client-urls=https://127.0.0.1:1",
        "--advertise-client-urls=https://127.0.0.1:1",
        "--listen-client-http-urls=http://127.0.0.1:2,http://127.0.0.1:1",
      ],
      "cannot bind both --listen-client-urls and --listen-client-http-urls on the same url http://127.0.0.1:1",
    ],
    [
      ["--listen-client-urls=http://127.0.0.1:1"],
      "--advertise-client-urls is required when --listen-client-urls is set explicitly: " +
      "give the URL at which clients reach this member, such as http://127.0.0.1:1",
    ],
    [
      ["--listen-client-urls=https://0.0.0.0:1", "--initial-cluster=a=https://10.0.0.1:2,b=https://10.0.0.2:2"],
      "--advertise-client-urls is required when --listen-client-urls is set explicitly: " +
      "give the URL at which clients reach this member, such as https://HOST:1. " +
      "Also set --name and --initial-advertise-peer-urls to its entry in --initial-cluster",
    ],
    [
      ["--listen-client-urls=http://example.com:1", "--advertise-client-urls=http://x:1"],
      "expected IP in URL for binding (http://example.com:1)",
    ],
    [
      ["--advertise-client-urls=http://:1"],
      '--advertise-client-urls "http://:1" must be in the format "host:port", "unix:/path/to/socket" or ' +
      '"unixs:/path/to/socket" (unexpected empty host (http://:1))',
    ],
    [
      ["--initial-advertise-peer-urls=http://:1"],
      '--initial-advertise-peer-urls "http://:1" must be "host:port" (unexpected empty host (http://:1))',
    ],
    [["--heartbeat-interval=0"], "--heartbeat-interval must be >0 (set to 0ms)"],
    [["--election-timeout=0"], "--election-timeout must be >0 (set to 0ms)"],
    [
      ["--heartbeat-interval=1000"],
      "--election-timeout[1000ms] should be at least as 5 times as --heartbeat-interval[1000ms]",
    ],
    [["--election-timeout=60000"], "--election-timeout[60000ms] is too long, and should be set less than 50000ms"],
    [["--logger=capnslog"], "--logger=capnslog is removed in v3.5"],
    [["--logger=capnslog2"], 'unknown logger option "capnslog2"'],
    [["--log-level=loud"], 'unrecognized level: "loud"'],
    [["--log-format=xml"], "unknown log format: xml, supported values json, console"],
    [["--log-outputs=default,stdout"], 'multi logoutput for "default" is not supported yet'],
    [["--auto-compaction-mode=x"], 'unknown auto-compaction-mode "x"'],
    [["--auto-compaction-mode="], "undefined auto-compaction-mode"],
    [
      ["--auto-compaction-retention=1y"],
      'error parsing CompactionRetention: time: unknown unit "y" in duration "1y"',
    ],
    [["--discovery-token=x"], "both --discovery-token and --discovery-endpoints must be set"],
    [["--discovery-endpoints=a:1"], "both --discovery-token and --discovery-endpoints must be set"],
    [
      ["--discovery-srv=example.com", "--initial-cluster=a=http://localhost:2380"],
      'Choose one of "initial-cluster", "discovery-endpoints" or "discovery-srv"',
    ],
    [["--compact-hash-check-time=0"], "--compact-hash-check-time must be >0 (set to 0s)"],
    [["--tls-min-version=TLS1.1"], 'unexpected TLS version "TLS1.1" (must be one of: TLS1.2, TLS1.3)'],
    [
      ["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"],
      "min version (TLS1.3) is greater than max version (TLS1.2)",
    ],
    [["--cipher-suites=AES"], 'unexpected TLS cipher suite "AES"'],
    [
      ["--tls-min-version=TLS1.3", "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"],
      "cipher suites cannot be configured when only TLS1.3 is enabled",
    ],
    [
      ["--discovery-fallback=proxy"],
      'v2 proxy is deprecated, and --discovery-fallback can\'t be configured as "proxy"',
    ],
  ];
  for (const [args, message] of cases) expect(() => configOf(args)).toThrow(message);
});

test("members call each other from the first address that other machines can know, if they are told to", () => {
  const urls = "http://10.0.0.7:2380,http://127.0.0.1:2380,http://[::1]:2380,http://member.example:2380";
  const gate = "--feature-gates=SetMemberLocalAddr=true";
  const addressOf = (...args: string[]) => configOf(args).peerLocalAddress;
  const own = (
    list: string,
  ) => [`--initial-advertise-peer-urls=${list}`, `--initial-cluster=default=${list.replaceAll(",", ",default=")}`];
  expect(addressOf(gate, ...own(urls))).toBe("10.0.0.7");
  expect(addressOf(gate, ...own("http://[fd00::7]:2380"))).toBe("fd00::7");
  expect(addressOf(gate)).toBe("");
  expect(addressOf(...own(urls))).toBeUndefined();
});

test("the scrub runs daily at 16 MiB/s by default, and a rate that would never finish is refused", () => {
  expect(configOf([])).toMatchObject({ scrubIntervalMs: 86_400_000, scrubBytesPerSecond: 16 << 20 });
  expect(configOf(["--scrub-interval=0"]).scrubIntervalMs).toBe(0);
  expect(configOf(["--scrub-bytes-per-second=50MB"]).scrubBytesPerSecond).toBe(50e6);
  expect(parseArguments(["--scrub-bytes-per-second=fast"], new Settings())).toEqual({
    kind: "error",
    message: expect.stringContaining("-scrub-bytes-per-second: parse error; use a size such as"),
  });
  expect(() => configOf(["--scrub-bytes-per-second=16"])).toThrow("must be at least 65536");
  expect(() => configOf(["--scrub-interval=-1s"])).toThrow("must not be negative");
});

test("feature gates that mean something here switch it, and one that lacks another is refused", () => {
  expect(configOf(["--self-repair=false"]).selfRepair).toBe(false);
  expect(configOf([])).toMatchObject({
    selfRepair: true,
    hasCompactHashCheck: false,
    hasInitialCorruptCheck: false,
  });
  expect(configOf(["--feature-gates=CompactHashCheck=true,LeaseCheckpoint=true", "--corrupt-check-time=1h"]))
    .toMatchObject({
      corruptCheckTimeMs: 3_600_000,
      compactHashCheckTimeMs: 60_000,
      hasCompactHashCheck: true,
      hasInitialCorruptCheck: false,
      hasLeaseCheckpoint: true,
    });
  expect(() => configOf(["--feature-gates=LeaseCheckpointPersist=true"])).toThrow(
    "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint",
  );
});

test("members that are found need not be listed, and those that meet under a token have it in common", () => {
  expect(configOf(["--discovery-srv=example.com", "--discovery-srv-name=blue"]).discovery).toEqual({
    kind: "records",
    domain: "example.com",
    suffix: "blue",
  });
  const config = configOf(["--discovery-endpoints=a:1,b:2", "--discovery-token=t", "--discovery-user=root:a:b"]);
  expect(config.initialClusterToken).toBe("t");
  expect(config.discovery).toMatchObject({
    kind: "registry",
    registry: { endpoints: ["a:1", "b:2"], hasTls: false, user: "root", password: "a:b", requestTimeoutMs: 5000 },
  });
  expect(configOf([]).discovery).toBeUndefined();
});

test("metrics have addresses and a level of detail; profiles also come with a log that tells everything", () => {
  const url = "https://127.0.0.1:2381";
  expect(configOf(["--metrics=extensive", `--listen-metrics-urls=${url}`, "--enable-pprof"]))
    .toMatchObject({ metrics: "extensive", listenMetricsUrls: [{ text: url }], enablePprof: true });
  expect(configOf(["--log-level=debug"]).enablePprof).toBe(true);
  expect(configOf([])).toMatchObject({ metrics: "basic", listenMetricsUrls: [], enablePprof: false });
  expect(() => configOf(["--listen-metrics-urls=http://example.com:2381"])).toThrow("expected IP in URL for binding");
});

test("quota and retention are read, the quota's sign with them", () => {
  const config = configOf([
    "--quota-backend-bytes=-1",
    "--quota-alarm-auto-disarm",
    "--auto-compaction-mode=revision",
    "--auto-compaction-retention=100",
  ]);
  expect(config).toMatchObject({
    quotaBackendBytes: -1,
    quotaAlarmAutoDisarm: true,
    autoCompactionRetention: { mode: "revision", revisions: 100 },
  });
  expect(configOf([])).toMatchObject({ quotaBackendBytes: 0, quotaAlarmAutoDisarm: false });
  expect(configOf([]).autoCompactionRetention).toBeUndefined();
});

test("a negative amount is refused by its flag's name", () => {
  expect(() => configOf(["--compaction-batch-limit=-1"])).toThrow("--compaction-batch-limit must not be negative");
  expect(() => configOf(["--watch-progress-notify-interval=-1s"]))
    .toThrow("--watch-progress-notify-interval must not be negative");
});

test("a file keeps the default of the advertised client URLs", () => {
  const settings = new Settings();
  readFileSettings("listen-client-urls: http://127.0.0.1:1", settings);
  expect(makeConfig(settings).advertiseClientUrls.map((url) => url.text)).toEqual(["http://localhost:2379"]);
});

test("what concerns the other members is read, with etcd's defaults", () => {
  const defaults = {
    strictReconfigCheck: true,
    preVote: true,
    maxLearners: 1,
    forceNewCluster: false,
    initialElectionTickAdvance: true,
    raftReadTimeoutMs: 5000,
    raftWriteTimeoutMs: 5000,
  };
  expect(configOf([])).toMatchObject(defaults);
  const args = [
    ...["--strict-reconfig-check=false", "--pre-vote=false", "--max-learners=3", "--force-new-cluster"],
    ...["--initial-election-tick-advance=false", "--raft-read-timeout=6s", "--raft-write-timeout=1s"],
    ...["--initial-cluster=default=http://a:1,b=http://b:1", "--initial-cluster-state=existing"],
  ];
  expect(configOf(args)).toMatchObject({
    strictReconfigCheck: false,
    preVote: false,
    maxLearners: 3,
    forceNewCluster: true,
    initialElectionTickAdvance: false,
    raftReadTimeoutMs: 6000,
    // A value below etcd's minimum is raised to that minimum.
    raftWriteTimeoutMs: 5000,
    initialCluster: "default=http://a:1,b=http://b:1",
    initialClusterState: "existing",
  });
});

test("a wrong initial cluster does not keep a member from starting again", () => {
  expect(configOf(["--initial-cluster=default=foo"]).initialCluster).toBe("default=foo");
});

test("a member joins by itself with its own certificate, or with that of somebody who may add members", () => {
  expect(configOf([]).join).toBeUndefined();
  const own = ["--join=https://a:2379", "--cert-file=own.crt", "--key-file=own.key", "--trusted-ca-file=ca.crt"];
  expect(configOf(own).join).toEqual({
    endpoints: ["https://a:2379"],
    isVoter: true,
    certificateFile: "own.crt",
    keyFile: "own.key",
    caFile: "ca.crt",
    secretFile: "",
    hasTls: false,
    user: "",
    password: "",
    token: "",
  });
  const root = ["--join-cert=root.crt", "--join-key=root.key", "--join-as=learner", "--join-user=root:a:b"];
  expect(configOf([...own, ...root]).join).toMatchObject({
    isVoter: false,
    certificateFile: "root.crt",
    keyFile: "root.key",
    user: "root",
    password: "a:b",
  });
  expect(() => configOf(["--join-as=learner"])).toThrow("--join-as requires --join");
  expect(() => configOf(["--join=a:1", "--join-user=root"])).toThrow("--join-user needs a password");
  expect(() => configOf(["--join=a:1", "--initial-cluster=a=http://a:1"])).toThrow("cannot be used together");
});

test("a backup has a place, and the archiver gets the flags that were given", () => {
  expect(configOf([]).backup).toBeUndefined();
  const args = ["--backup-to=s3://bucket/prod", "--backup-interval=5s", "--backup-hold-bytes=100"];
  expect(configOf(args).backup).toEqual({
    address: "s3://bucket/prod",
    keyFile: "",
    args: ["--to", "s3://bucket/prod", "--backup-interval", "5000ms", "--backup-hold-bytes", "100"],
  });
  expect(() => configOf(["--backup-interval=5s"])).toThrow("--backup-interval needs --backup-to");
  expect(() => configOf(["--backup-to=s3://b", "--backup-retention=0s"])).toThrow("must be more than 0");
});

test("sizes and durations take units in every flag, and plain integers keep etcd's meaning", () => {
  const args = [
    "--quota-backend-bytes=8GB",
    "--max-request-bytes=16MiB",
    "--election-timeout=2s",
    "--auth-token-ttl=5m",
  ];
  expect(configOf([...args, "--bootstrap-defrag-threshold-megabytes=1GiB", "--auto-compaction-retention=7d"]))
    .toMatchObject({
      quotaBackendBytes: 8e9,
      maxRequestBytes: 16 << 20,
      electionTimeoutMs: 2000,
      authTokenTtl: 300,
      bootstrapDefragThresholdMegabytes: 1024,
      autoCompactionRetention: { periodMs: 7 * 86_400_000 },
    });
  expect(configOf(["--quota-backend-bytes=0x1b", "--heartbeat-interval=010"]))
    .toMatchObject({ quotaBackendBytes: 27, heartbeatIntervalMs: 8 });
  expect(() => configOf(["--auto-compaction-mode=revision", "--auto-compaction-retention=7d"])).toThrow("is a time");

  const settings = new Settings();
  readFileSettings("quota-backend-bytes: 8GiB\nscrub-interval: 7d\ncorrupt-check-time: 1_000_000_000", settings);
  expect(makeConfig(settings))
    .toMatchObject({ quotaBackendBytes: 2 ** 33, scrubIntervalMs: 7 * 86_400_000, corruptCheckTimeMs: 1000 });
});

test("every flag that counts bytes takes a unit", () => {
  const plain = FLAGS.filter(({ name, kind, unit }) => /bytes/.test(name) && kind !== "size" && unit === undefined);
  expect(plain.map(({ name }) => name)).toEqual([]);
});

test("--backup-to takes a path, and refuses what no object store has", () => {
  expect(configOf(["--backup-to=/back ups"]).backup!.args).toEqual(["--to", "file:///back%20ups"]);
  for (const address of ["bucket/prod", "s3:/bucket", "s3://", "https://host/bucket", "file://backups"]) {
    expect(() => configOf([`--backup-to=${address}`])).toThrow("is not a backup URL");
  }
});

test("--backup-to refuses a SAS token in the URL, and does not quote it", () => {
  for (const url of ["azblob://container", "azblob://container/prod", "https://host/container"]) {
    const read = () => configOf([`--backup-to=${url}?sv=1&sig=secret`]);
    expect(read).toThrow(`"${url}?..." is not a backup URL`);
    expect(read).toThrow(url.startsWith("azblob") ? "AZURE_STORAGE_SAS_TOKEN" : "azblob://container/folder");
  }
});

test("files with which no backup can be written are refused, but a directory may still be mounted", async () => {
  const check = (path: string, keyFile = "") => checkBackupFiles(configOf([`--backup-to=${path}`]).backup!, keyFile);
  await check(`${import.meta.dirname}/missing`);
  await expect(check(import.meta.dirname, import.meta.filename)).rejects.toThrow("holds no key");
  await expect(check(import.meta.dirname, `${import.meta.dirname}/missing`)).rejects.toThrow("ENOENT");
  await expect(check(import.meta.filename)).rejects.toThrow("is not a directory");
  expect(() => configOf(["--max-request-bytes=0"])).toThrow("must be at least");
});

test("--audit-read-prefixes takes prefixes or *, and refuses what would record nothing", () => {
  const readsOf = (text: string) => configOf(["--audit-log=stdout", `--audit-read-prefixes=${text}`]).audit!.reads;
  expect(readsOf("a/,b")).toEqual([{ start: utf8("a/"), end: utf8("a0") }, { start: utf8("b"), end: utf8("c") }]);
  expect(readsOf("*")).toEqual([{ start: utf8(""), end: undefined }]);
  expect(() => readsOf("/registry/*/shop/")).toThrow("takes prefixes, not patterns");
  expect(() => configOf(["--audit-read-prefixes=a/"])).toThrow("--audit-read-prefixes needs --audit-log");
});

test("a backup's key file has one key on each line, and an error shows no part of one", async () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-keys-"));
  const read = (text: string) => {
    writeFileSync(join(directory, "key"), text);
    return readBackupKeys(join(directory, "key")).catch(({ message }) =>
      message.replace(join(directory, "key"), "FILE")
    );
  };
  const [first, second] = ["a".repeat(64), "b".repeat(64)];
  try {
    expect(await read(` ${first.toUpperCase()}\r\n\n${second}\n${first}`)).toEqual([first, second]);
    expect(await read(`${first}\n${second.slice(1)}`)).toBe(
      "line 2 of FILE is not a key of 32 bytes in hexadecimal (64 digits)",
    );
    for (const text of ["", first + second]) expect(await read(text)).toStartWith("FILE holds no key");
  } finally {
    rmSync(directory, { recursive: true });
  }
});
