/**
 * The bodies of a batch of lease renewals or TTL queries (frozen). Each is a sequence of signed 64-bit integers,
 * big-endian:
 *
 *   request    | lease ID          | lease ID          | ...
 *   response   | TTL | granted TTL | TTL | granted TTL | ...     see LeaseTime
 */

const NUMBER_SIZE = 8;

export function encodeBatch(numbers: readonly (bigint | number)[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(numbers.length * NUMBER_SIZE));
  numbers.forEach((number, i) => view.setBigInt64(i * NUMBER_SIZE, BigInt(number)));
  return new Uint8Array(view.buffer);
}

export function decodeBatch(body: Uint8Array): bigint[] | undefined {
  if (body.length % NUMBER_SIZE !== 0) return undefined;
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const numbers: bigint[] = [];
  for (let at = 0; at < body.length; at += NUMBER_SIZE) numbers.push(view.getBigInt64(at));
  return numbers;
}
