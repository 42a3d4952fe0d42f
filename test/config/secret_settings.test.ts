import { expect, test } from "bun:test";
import { type Config, makeConfig, parseArguments, readEnvironment, Settings } from "../../src/config/mod.ts";

function configOf(args: string[], environment: Record<string, string> = { KEELSON_SECRET_FILE: "s" }): Config {
  const settings = new Settings();
  parseArguments(args, settings);
  readEnvironment(environment, settings);
  return makeConfig(settings, "10.0.0.7");
}

test("with a secret the default URLs are https", () => {
  const config = configOf([]);
  const { listenClientUrls, advertiseClientUrls, listenPeerUrls, initialAdvertisePeerUrls } = config;
  const urls = [...listenClientUrls, ...advertiseClientUrls, ...listenPeerUrls, ...initialAdvertisePeerUrls];
  expect(urls.map(({ scheme }) => scheme)).toEqual(["https", "https", "https", "https"]);
  expect(config.initialCluster).toBe("default=https://localhost:2380");
  expect(config.isAdoptingSecret).toBe(false);
  expect(() => configOf([], { ETCD_SECRET_FILE: "s" })).toThrow("KEELSON_SECRET_FILE");
});

test("certificates name the advertised hosts, those of --tls-san, and loopback", () => {
  const { clientSecurity } = configOf(["--listen-peer-urls=https://0.0.0.0:1", "--tls-san=etcd.svc, *.etcd.svc"]);
  expect(clientSecurity.secret!.hosts).toContainValues(["10.0.0.7", "etcd.svc", "*.etcd.svc", "localhost", "::1"]);
});

test.each([
  ["--peer-cert-file=a", "--secret-file and --peer-cert-file cannot"],
  ["--peer-key-file=a", "--secret-file and --peer-key-file cannot"],
  ["--peer-auto-tls", "--secret-file and --peer-auto-tls cannot"],
  ["--auth-cert-username=uri", "--secret-file and --auth-cert-username cannot"],
  ["--listen-peer-urls=http://0.0.0.0:2380", "--secret-file and --listen-peer-urls=http://0.0.0.0:2380 cannot"],
  ["--tls-san=https://etcd", "is not a host name or an IP address"],
  ["--tls-san=db:2379", "is not a host name or an IP address"],
  [`--secret-file=keelson1-${"0".repeat(64)}-00000000`, "not the secret itself"],
  ["--public-cert-names=db.example.com", "requires --secret-file and --cert-file"],
  ["--public-cert-names=db.example.com:2379", "is not a DNS name"],
  ["--public-cert-names=10.0.0.1", "is not a DNS name"],
  ["--public-cert-names=*", "is not a DNS name"],
  ["--public-cert-names=.", "is not a DNS name"],
  ["--secret-file=", "--secret-file is empty"],
])("%s beside a secret is refused", (flag, message) => {
  expect(() => configOf([flag])).toThrow(message);
});

test("--public-cert-names without a secret is refused", () => {
  expect(() => configOf(["--public-cert-names=db", "--cert-file=a", "--key-file=b"], {})).toThrow(
    "requires --secret-file",
  );
});

test("a member that still serves its earlier clients is adopting the secret", () => {
  const both = "http://127.0.0.1:1,https://127.0.0.1:1";
  expect(configOf([`--listen-client-urls=${both}`, `--advertise-client-urls=${both}`]).isAdoptingSecret).toBe(true);
  expect(configOf(["--trusted-ca-file=ca.crt"]).isAdoptingSecret).toBe(true);
});

test.each([
  ["127.0.0.1", false],
  ["localhost", false],
  ["[::1]", false],
  ["0.0.0.0", true],
  ["10.0.0.1", true],
])("an http listener on %s that is not advertised counts as adopting the secret: %j", (host, isAdopting) => {
  const secure = "https://10.0.0.1:1";
  const flags = [`--listen-client-urls=${secure},http://${host}:2`, `--advertise-client-urls=${secure}`];
  expect(configOf(flags).isAdoptingSecret).toBe(isAdopting);
});
