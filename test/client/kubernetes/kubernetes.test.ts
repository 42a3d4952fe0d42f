import { expect, test } from "bun:test";
import { parse } from "yaml";
import { kubernetesText } from "../../../src/client/kubernetes/mod.ts";

/** A Deployment as Kubernetes' own code writes it to etcd, and as it writes it in JSON. */
const STORED = Uint8Array.fromBase64([
  "azhzAAoVCgdhcHBzL3YxEgpEZXBsb3ltZW50EsQDCn8KA3dlYhIAGgdkZWZhdWx0IgAqBDBiMWMyADgCQggIgOLPqgYQAFoKCgNh",
  "cHASA3dlYmISCgRub3RlEgp0d28KbGluZXMKigE2CgdrdWJlY3RsEgVBcHBseRoHYXBwcy92MTIIRmllbGRzVjE6DwoNeyJmOnNw",
  "ZWMiOnt9fUIAErICCAMSDAoKCgNhcHASA3dlYhr9AQocCgASABoAIgAqADIAOABCAFoKCgNhcHASA3dlYhLcAQoUCgZjb25maWcS",
  "CpoBBwoFCgN3ZWISpwEKA3dlYhIacmVnaXN0cnkuZXhhbXBsZS93ZWI6MS40LjIiBi0tcG9ydCIEODA4MCoAOhsKBVRPS0VOEgAa",
  "ECIOCgUKA3dlYhIFdG9rZW5CIgoNCgNjcHUSBgoENTAwbQoRCgZtZW1vcnkSBwoFMTI4TWlaIwoXEhUKBi9yZWFkeRIHCAAQkD8a",
  "ABoAIgAQABgAIAAoADAAagByAIABAIgBAJABAKIBABoAMgBCAEoAUgBYAGAAaACCAQCKAQCaAQDCAQAiHAoNUm9sbGluZ1VwZGF0",
  "ZRILEgkIARAAGgMyNSUoADgAGgwIABAAGAAgACgAOAAaACIA",
].join(""));
const SHOWN =
  `{"kind":"Deployment","apiVersion":"apps/v1","metadata":{"name":"web","namespace":"default","uid":"0b1c","generation":2,"creationTimestamp":"2023-11-14T22:13:20Z","labels":{"app":"web"},"annotations":{"note":"two\\nlines\\n"},"managedFields":[{"manager":"kubectl","operation":"Apply","apiVersion":"apps/v1","fieldsType":"FieldsV1","fieldsV1":{"f:spec":{}}}]},"spec":{"replicas":3,"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},"spec":{"volumes":[{"name":"config","configMap":{"name":"web"}}],"containers":[{"name":"web","image":"registry.example/web:1.4.2","args":["--port","8080"],"env":[{"name":"TOKEN","valueFrom":{"secretKeyRef":{"name":"web","key":"token"}}}],"resources":{"limits":{"cpu":"500m","memory":"128Mi"}},"readinessProbe":{"httpGet":{"path":"/ready","port":8080}}}]}},"strategy":{"type":"RollingUpdate","rollingUpdate":{"maxSurge":"25%"}}},"status":{}}`;

test("an object of Kubernetes is shown as its own tools show it", () => {
  const { status: _, ...expected } = JSON.parse(SHOWN);
  const text = kubernetesText(STORED)!;
  expect(parse(text)).toEqual(expected);
  expect(text).toContain("  name: web\n  namespace: default\n");
  expect(text).toContain("    note: |\n      two\n      lines\n");
});

test("what is damaged, unknown or something else is left to others", () => {
  for (let size = 0; size < STORED.length; size += 7) kubernetesText(STORED.subarray(0, size));
  for (let at = 4; at < STORED.length; at++) kubernetesText(STORED.with(at, STORED[at] ^ 0x85));
  for (const text of ["", "k8s", "hello", "k8s\0\x0a\x08\x0a\x02v1\x12\x02No"]) {
    expect(kubernetesText(new TextEncoder().encode(text))).toBeUndefined();
  }
});
