import { cp, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { compress, packFolder } from "./archive.ts";

const CHART = join(import.meta.dirname, "../../../deploy/helm/keelson");

/** The Helm chart as `helm package` would pack it, but reproducibly. Returns its path. */
export async function makeChart(output: string, version: string, date: Date): Promise<string> {
  const work = join(output, "chart");
  const path = join(output, `keelson-chart-${version}.tgz`);
  await cp(CHART, join(work, "keelson"), { recursive: true, dereference: true });
  const archive = await packFolder(work, "keelson", join(work, "archive.tar"), date);
  await compress(archive);
  await rename(`${archive}.gz`, path);
  await rm(work, { recursive: true });
  return path;
}
