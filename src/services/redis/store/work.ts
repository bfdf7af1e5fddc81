/**
 * The cost of a command's work, in the steps of a script's budget. A step is about 3 ns. These
 * numbers decide where a script ends, so changing one changes how existing logs replay.
 */
import { type CommandSpec, keysOf } from './commands.js';
import type { Argv } from './request.js';

/** Charges steps to the script that has called a command. Throws if its budget is used up. */
export type Charge = (steps: number) => void;

/** Visiting one key of a database. */
export const STEPS_OF_KEY = 20;
/** Replacing the tables of one database in one shard. */
export const STEPS_OF_FLUSH = 1_000;
/** Converting one digit of a floating-point number, including the zeros of its exponent. */
export const STEPS_OF_DIGIT = 50;
/** Running one shard's part of a `CONCLAVE.SESSION` command. */
export const STEPS_OF_PART = 1_000;
/** Comparing one byte of a pattern. */
export const STEPS_OF_MATCH = 2;

/** The base cost of a command covers this many arguments and key bytes. */
const COVERED = { words: 8, keyBytes: 64 } as const;
const STEPS_OF_WORD = 50;
const STEPS_OF_KEY_BYTE = 2;
/** A command without keys enters each shard. */
const STEPS_OF_SHARD = 50;

/** The cost of hashing a long key. */
export function stepsOfKey(length: number): number {
  return STEPS_OF_KEY_BYTE * Math.max(0, length - COVERED.keyBytes);
}

/** The cost of parsing a command's arguments and locating its keys, beyond the base cost. */
export function stepsOfArguments(spec: CommandSpec, argv: Argv, shards: number): number {
  let steps = STEPS_OF_WORD * Math.max(0, argv.length - COVERED.words);
  for (const { length } of keysOf(argv, spec)) steps += stepsOfKey(length);
  return spec.firstKey === 0 ? steps + STEPS_OF_SHARD * shards : steps;
}
