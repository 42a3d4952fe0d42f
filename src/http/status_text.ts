import process from "node:process";

/** "Not Found" for 404. A member that serves only gRPC never loads node:http. */
export function statusText(status: number): string | undefined {
  return process.getBuiltinModule("node:http").STATUS_CODES[status];
}
