/** Whether TLS is used with an endpoint. `hasTls`: it is where the scheme does not decide. */
export function speaksTls(endpoint: string, hasTls = false): boolean {
  return /^(?:https:\/\/|unixs:)/i.test(endpoint) || (hasTls && !/^http:\/\//i.test(endpoint));
}
