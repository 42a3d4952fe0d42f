/**
 * A failure of ordinary operation, in a module that knows no RPC errors. A call that ends with it is not logged as a
 * bug.
 */
export class ExpectedError extends Error {}
