/**
 * Templates for miscellaneous commands. Their replies are not checked against a model, but all
 * replicas must agree on them. A single capital letter is replaced by a random value.
 */
import type { RequestKind } from '../../../../actors/rsm/requests.js';
import type { Prng } from '../../../runtime/random/prng.js';

export const MISC_COMMANDS: readonly (readonly [kind: RequestKind, line: string])[] = [
  ['once', 'SET K V'],
  ['once', 'SET K N'],
  ['once', 'SET K V PX N GET'],
  ['once', 'SETNX K V'],
  ['once', 'GETDEL K'],
  ['once', 'GETEX K PX N'],
  ['once', 'MSET K V K N K V'],
  ['once', 'MSETNX K V K V'],
  ['once', 'SETRANGE K N V'],
  ['once', 'INCRBYFLOAT K 0.1'],
  ['once', 'INCRBYFLOAT K 1e18'],
  ['once', 'INCRBY K N'],
  ['once', 'DEL K K'],
  ['once', 'RENAME K K'],
  ['once', 'RENAMENX K K'],
  ['once', 'COPY K K REPLACE'],
  ['once', 'COPY K K DB 2'],
  ['once', 'MOVE K 1'],
  ['once', 'SWAPDB 1 2'],
  ['once', 'PEXPIRE K N'],
  ['once', 'PEXPIRE K 1000 NX'],
  ['once', 'PERSIST K'],
  ['once', 'APPEND K V'],
  // A read that goes through the log.
  ['once', 'SCAN 0 COUNT 3'],
  ['once', 'RANDOMKEY'],
  ['once', 'NOSUCH K'],
  ['read', 'MGET K K K'],
  ['read', 'KEYS r*'],
  ['read', 'SCAN 0 MATCH r?'],
  ['read', 'DBSIZE'],
  ['read', 'PTTL K'],
  ['read', 'RANDOMKEY'],
  ['read', 'EXISTS K K'],
];

export function fill(line: string, random: Prng): string {
  return line
    .split(' ')
    .map((word) => {
      if (word === 'K') return `r${random.below(6)}`;
      if (word === 'V') return 'v'.repeat(1 + random.below(40));
      return word === 'N' ? String(1 + random.below(300)) : word;
    })
    .join(' ');
}
