/**
 * Prints the folders of s3://bucket, or the error, for each environment in the JSON argument. A process of its own, because
 * AWS's library reads `process.env` too.
 */

import { S3Objects } from "../../../src/io/stores/mod.ts";

const results: string[] = [];
for (const environment of JSON.parse(process.argv[2])) {
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, environment);
  const objects = new S3Objects("s3://bucket", environment, { firstPauseMs: 1, pauseMsMax: 1 });
  results.push(await objects.folders("").then(String, ({ message }) => message));
}
console.log(JSON.stringify(results));
