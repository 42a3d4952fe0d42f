import { Hono } from "hono";
import type { Logger } from "../../../io/log.ts";
import { methodNotAllowed, TEXT_TYPE, textError, textResponse } from "../../exchange/mod.ts";

/** The longest recording of a CPU profile, in seconds. */
const PROFILE_SECONDS_MAX = 300;

export interface DebugOptions {
  /** The contents of /debug/vars, by name. `cmdline` are the arguments of the process without secrets. */
  vars(): Readonly<Record<string, unknown>>;
  /** Whether the pprof endpoints are served (`--enable-pprof`). */
  readonly hasProfiles: boolean;
  readonly log: Logger;
}

const PROFILES = "/debug/pprof/";
/** The default duration of a CPU profile, as in Go. */
const SECONDS_DEFAULT = 30;

const INDEX = `profile  CPU profile; ?seconds=30
heap     heap profile by class; the member pauses while it is taken
cmdline  the command line

go tool pprof http://HOST:PORT/debug/pprof/profile
`;

/** One recording at a time: a second one would measure the first. */
let isRecording = false;

export function debugRoutes(options: DebugOptions): Hono {
  const routes = new Hono().all("/debug/vars", ({ req }) => varsResponse(req.raw, options));
  if (!options.hasProfiles) return routes;
  routes.all(PROFILES, () => textResponse(INDEX, { "content-type": TEXT_TYPE }));
  routes.all(`${PROFILES}cmdline`, () => {
    const { cmdline } = options.vars() as { readonly cmdline: readonly string[] };
    return textResponse(cmdline.join("\0"), { "content-type": TEXT_TYPE });
  });
  for (const name of ["profile", "heap"] as const) {
    routes.all(PROFILES + name, ({ req }) => profileResponse(name, req.raw, options.log));
  }
  return routes;
}

/** Serves /debug/vars in the format of Go's expvar, with one line per variable. */
function varsResponse({ method }: Request, { vars }: DebugOptions): Response {
  if (method !== "GET") return methodNotAllowed();
  const lines = Object.entries(vars()).map(([name, value]) => `${JSON.stringify(name)}: ${JSON.stringify(value)}`);
  return textResponse(`{\n${lines.join(",\n")}\n}\n`, { "content-type": "application/json; charset=utf-8" });
}

async function profileResponse(name: "profile" | "heap", request: Request, log: Logger): Promise<Response> {
  const seconds = Number(new URL(request.url).searchParams.get("seconds")) || SECONDS_DEFAULT;
  if (!(seconds > 0 && seconds <= PROFILE_SECONDS_MAX)) {
    return textError(400, `seconds must be between 0 and ${PROFILE_SECONDS_MAX}`);
  }
  if (isRecording) return textError(500, "another profile is being recorded; try again when it is done");
  isRecording = true;
  log.info("recording a profile", { profile: name, ...(name === "profile" && { seconds }) });
  try {
    const { recordHeap, recordProcessor } = await import("./recording.ts");
    const profile = name === "heap" ? await recordHeap() : await recordProcessor(seconds * 1000, request.signal);
    return new Response(profile, {
      headers: {
        "content-type": "application/octet-stream",
        "content-length": String(profile.length),
        "content-disposition": `attachment; filename="${name}.pb.gz"`,
      },
    });
  } finally {
    isRecording = false;
  }
}
