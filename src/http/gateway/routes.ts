export { GATEWAY_ROUTES } from "../../gen/gateway_routes.ts";

export function isGatewayTarget(rawPath: string): boolean {
  return /^\/v3(?:beta)?\//.test(rawPath);
}
