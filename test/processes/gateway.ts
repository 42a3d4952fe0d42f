const TIMEOUT_MS = 5_000;

/** Calls a method over the JSON gateway. Throws with the status and the text of the response if it is an error. */
export async function gateway<Result>(
  clientUrl: string,
  path: string,
  request: unknown,
  token?: string,
  timeoutMs: number = TIMEOUT_MS,
): Promise<Result> {
  const response = await fetch(`${clientUrl}/v3/${path}`, {
    method: "POST",
    headers: token === undefined ? {} : { authorization: token },
    body: JSON.stringify(request),
    signal: AbortSignal.timeout(timeoutMs),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${clientUrl}/v3/${path}: ${response.status} ${text}`);
  return JSON.parse(text) as Result;
}
