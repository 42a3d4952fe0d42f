import { expect, test } from "bun:test";
import { readFileSettings } from "../../../src/config/flags/file.ts";
import { Settings } from "../../../src/config/flags/mod.ts";
import { makeConfig } from "../../../src/config/mod.ts";

function start(text: string): void {
  const settings = new Settings();
  readFileSettings(text, settings);
  makeConfig(settings);
}

test.each([
  ["client-transport-security: {crl-file: a}", "set --client-crl-file"],
  ["client-transport-security: {crlfile: a}", "set --client-crl-file"],
  ["client-crl-file: b\nclient-transport-security: {client-crl-file: a}", "set --client-crl-file"],
  ["peer-transport-security: {crl-file: a}", "set --peer-crl-file"],
  ["PeerTLSInfo: {Peer-CRL-File: a}", "--peer-crl-file"],
  ["ClientTLSInfo: {TrustedCAFile: a}", "client-transport-security.trusted-ca-file"],
  ["client-transport-security: {cipher-suites: [a]}", "set --cipher-suites"],
  ["client-transport-security: {revocation: {list: a}}", "revocation.list has no effect"],
  ["client-transport-security.crl-file: a", "set --client-crl-file"],
  ["crl-file: a", "set --client-crl-file (in a configuration file, client-crl-file) or --peer-crl-file"],
  ["peer-crl-file: a\ncrl_file: a", "--client-crl-file"],
  ["tls: {crl-file: a}", "--client-crl-file"],
  ["client-crl: a", "set --client-crl-file"],
  ["allowed-cn: [a]", "client-transport-security.allowed-cn"],
  ["users-file: a", "set --auth-users-file"],
])("%j is refused", (text, remedy) => {
  expect(() => start(text)).toThrow(remedy);
});

test.each([
  "client-transport-security: {ca-file: a, trusted-ca-file: a, skip-client-san-verification: true}",
  "peer-transport-security: {cert-file: a, key-file: b, peer-cert-file: a, peer-key-file: b}",
  "peer-transport-security: {client-cert-auth: true, peer-client-cert-auth: true}",
  "client-transport-security: {crl-file: '', verify: false, names: [], other: }",
  "tls: &tls {allowed-cn: [a], trusted-ca-file: a}\nclient-transport-security: *tls",
  "proxy: 'off'\nproxy-dial-timeout: 1000\nenable-v2: true\ndebug: true\ntoken: a",
])("%j starts", (text) => {
  expect(() => start(text)).not.toThrow();
});
