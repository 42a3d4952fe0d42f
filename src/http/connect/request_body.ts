import { checkWholeBody } from "../../io/whole_body.ts";

export interface RequestBody extends Pick<Request, "body" | "headers"> {
  /** Takes the place of `body`. */
  readonly chunks?: AsyncIterable<Uint8Array>;
}

/** The body of a request, for all its readers on the client port. It ends only if the body is whole, and throws otherwise. */
export async function* bodyChunks({ body, chunks, headers }: RequestBody): AsyncGenerator<Uint8Array> {
  let size = 0;
  // Canceling the body would close an HTTP/1 connection before the response to a refused request.
  for await (const chunk of chunks ?? body?.values({ preventCancel: true }) ?? []) {
    size += chunk.length;
    yield chunk;
  }
  checkWholeBody(headers.get("content-length"), size);
}
