/** Whether TLS is used with an endpoint. `hasTls` is the default for endpoints whose scheme does not decide it. */
export function speaksTls(endpoint: string, hasTls = false): boolean {
  return /^(?:https:\/\/|unixs:)/i.test(endpoint) || (hasTls && !/^http:\/\//i.test(endpoint));
}
