/** The output buffer limit for clients that receive push messages. */

/**
 * A client is disconnected as soon as it exceeds `hardBytes`, or after it has exceeded `softBytes`
 * for `softSeconds`. A size of 0 disables that limit.
 */
export interface OutputLimit {
  readonly hardBytes: number;
  readonly softBytes: number;
  readonly softSeconds: number;
}

const MIB = 1024 * 1024;

/** The same defaults as Redis's `pubsub` class. */
export const DEFAULT_OUTPUT_LIMIT: OutputLimit = {
  hardBytes: 32 * MIB,
  softBytes: 8 * MIB,
  softSeconds: 60,
};

const UNITS: Readonly<Record<string, number>> = {
  ...{ '': 1, b: 1, k: 1e3, kb: 1024, m: 1e6, mb: MIB, g: 1e9, gb: 1024 * MIB },
};

/** Parses a size such as `1mb`. Returns undefined if it is invalid. */
export function bytesIn(word: string): number | undefined {
  const [, digits, unit] = /^(\d{1,15})([a-z]*)$/.exec(word.toLowerCase()) ?? [];
  const factor = UNITS[unit ?? 'none'];
  return factor === undefined ? undefined : Number(digits) * factor;
}

/** Parses the hard limit, soft limit and soft seconds. Returns undefined if any is invalid. */
export function parseOutputLimit([hard = '', soft = '', seconds = '']: readonly string[]):
  | OutputLimit
  | undefined {
  const [hardBytes, softBytes] = [bytesIn(hard), bytesIn(soft)];
  if (hardBytes === undefined || softBytes === undefined || !/^\d{1,9}$/.test(seconds)) {
    return undefined;
  }
  return { hardBytes, softBytes, softSeconds: Number(seconds) };
}

export function textOfOutputLimit({ hardBytes, softBytes, softSeconds }: OutputLimit): string {
  return `${hardBytes} ${softBytes} ${softSeconds}`;
}
