import { STALL_TEXT, TooSlow } from "../runner/starvation.ts";

const TIMEOUT_MS = 5_000;
const SERVICE_UNAVAILABLE = 503;

/** Calls a method over the JSON gateway. Throws with the status and the text of the response if it is an error. */
export async function gateway<Result>(
  clientUrl: string,
  path: string,
  request: unknown,
  token?: string,
  timeoutMs: number = TIMEOUT_MS,
): Promise<Result> {
  const url = `${clientUrl}/v3/${path}`;
  const beganMs = performance.now();
  const response = await fetch(url, {
    method: "POST",
    headers: token === undefined ? {} : { authorization: token },
    body: JSON.stringify(request),
    signal: AbortSignal.timeout(timeoutMs),
  }).catch((error: Error) => {
    throw error.name === "TimeoutError" ? new TooSlow(`${url}: ${error.message}`, timeoutMs) : error;
  });
  const text = await response.text();
  if (response.ok) return JSON.parse(text) as Result;
  const message = `${url}: ${response.status} ${text}`;
  const isStall = response.status === SERVICE_UNAVAILABLE && STALL_TEXT.test(text);
  throw isStall ? new TooSlow(message, performance.now() - beganMs) : new Error(message);
}
