/** The manifest for kubeadm's control planes: a server with its command line passes its probes. */
import { expect, test } from "bun:test";
import { $ } from "bun";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "yaml";
import { Authority } from "../../harness/certificates.ts";
import { freePorts } from "../../harness/free_ports.ts";
import { builtExecutable } from "../../runner/executable.ts";

const CERTIFICATES = "/etc/kubernetes/pki/etcd";
const DATA = "/var/lib/etcd";

test("a server with the command line of the manifest answers its probes, and clients with a certificate", async () => {
  const directory = mkdtempSync(join(tmpdir(), "keelson-kubeadm-"));
  const ports = await freePorts(3);
  const [block] = /sed ".*/.exec(readFileSync("deploy/kubeadm-etcd.yaml", "utf8"))!;
  cpSync("deploy/kubeadm-etcd.yaml", join(directory, "kubeadm-etcd.yaml"));
  await $`bash -c ${block!.replace("keelson:VERSION", "images.example:5000/infra/keelson:1")}`.cwd(directory);
  const manifest = readFileSync(join(directory, "etcd.yaml"), "utf8");
  expect(manifest).not.toMatch(/=NODE|ADDRESS|IMAGE/);
  // Only the paths and ports are replaced, because this machine may run a control plane itself.
  const text = manifest.replaceAll("10.0.0.1", "127.0.0.2")
    .replaceAll(CERTIFICATES, join(directory, "pki")).replaceAll(DATA, join(directory, "data"))
    .replace(/\b238([01])\b|\b2379\b/g, (_, digit: string) => String(ports[Number(digit ?? 2)]));
  const [{ command, startupProbe, livenessProbe, readinessProbe }] = parse(text).spec.containers;
  expect(command[0]).toBe("etcd");
  // Going back changes only the image, so every probe must be one that etcd and all earlier releases serve.
  expect([startupProbe, livenessProbe, readinessProbe].map(({ httpGet }) => httpGet.path))
    .toEqual(["/livez", "/livez", "/readyz"]);

  const authority = await Authority.create("etcd-ca");
  mkdirSync(join(directory, "pki"));
  const write = (name: string, contents: string) => writeFileSync(join(directory, "pki", name), contents);
  write("ca.crt", authority.certificate);
  for (const name of ["server", "peer", "healthcheck-client"]) {
    const { certificate, key } = await authority.issue("control-1", { names: ["control-1", "127.0.0.1", "127.0.0.2"] });
    write(`${name}.crt`, certificate);
    write(`${name}.key`, key);
  }
  const server = Bun.spawn([builtExecutable(), ...command.slice(1)], { stderr: "ignore" });
  try {
    for (const { httpGet: { host, port, path } } of [startupProbe, livenessProbe, readinessProbe]) {
      const ask = () => fetch(`http://${host}:${port}${path}`).then(({ status }) => status, () => undefined);
      while (server.exitCode === null && await ask() !== 200) await Bun.sleep(50);
      expect(await ask()).toBe(200);
    }
    const client = ["ca.crt", "healthcheck-client.crt", "healthcheck-client.key"].map((name) =>
      join(directory, "pki", name)
    );
    const [ca, certificate, key] = client as [string, string, string];
    const flags = ["--endpoints", `https://127.0.0.2:${ports[2]}`, "--cacert", ca, "--cert", certificate, "--key", key];
    const put = Bun.spawn([builtExecutable(), "put", "a", "b", ...flags], { stdout: "pipe" });
    expect(await new Response(put.stdout).text()).toBe("OK\n");
  } finally {
    server.kill();
    await server.exited;
    rmSync(directory, { recursive: true });
  }
}, 120_000);
