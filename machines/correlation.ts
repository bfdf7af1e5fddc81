/**
 * Returns the first request id (correlation number) of an actor's incarnation. Each incarnation has
 * its own range of 2^32 ids, so a late reply to a request from before a restart cannot match a new
 * request.
 */
export function firstCorrelation(incarnation: number): number {
  return incarnation * 2 ** 32;
}
