/** Parses the URL fragment of a run: scenario, seed, settings and the user's actions. */

import { ConclaveError } from '../../../runtime/support/errors.js';
import { type DrivenRun, readDriven } from '../../sim/index.js';
import type { SharedRun } from './run-hash.js';
import { scenarioOf } from './scenarios.js';
import { abbreviate } from './system-text.js';

const SEED = /^\d{1,19}$/;
const HASH_CHARS = 200_000;
const NAME_CHARS_SHOWN = 60;

/**
 * Parses a fragment. Returns undefined if it names no scenario. Links are untrusted input, so
 * anything malformed throws a `ConclaveError`.
 */
export function fromHash(text: string): SharedRun | undefined {
  const parts = partsOf(text);
  const name = parts.get('scenario');
  if (name === null) return undefined;
  const { name: scenario } = scenarioOf(name);
  const seed = parts.get('seed') ?? '1';
  if (!SEED.test(seed))
    throw new ConclaveError('INPUT', `the link's seed must be a whole number: ${seed}`);
  const nodes = parts.get('nodes');
  if (nodes !== null && !/^\d{1,2}$/.test(nodes)) {
    throw new ConclaveError(
      'INPUT',
      `the link's node count must be a whole number below 100: ${nodes}`,
    );
  }
  const bug = parts.get('bug');
  const settings = parts.get('settings');
  const keep = parts.get('keep');
  const variant = parts.get('variant');
  const duration = parts.get('duration');
  return {
    setup: {
      scenario,
      seed,
      isCalm: parts.get('faults') !== 'on',
      ...(nodes !== null && { nodes: Number(nodes) }),
      ...(bug !== null && { bug }),
      ...(keep !== null && { keep }),
      ...(variant !== null && { variant: Number(variant) }),
      ...(duration !== null && { durationMicros: Number(duration) }),
      ...(settings !== null && { settings: parse(settings) as Record<string, number | boolean> }),
    },
    driven: drivenFrom(text),
  };
}

/** Returns the user's actions in a fragment. Throws a `ConclaveError` if they are malformed. */
export function drivenFrom(text: string): DrivenRun | undefined {
  const run = partsOf(text).get('run');
  return run === null ? undefined : readDriven(parse(run));
}

/** Explains why a fragment opens nothing. */
export function unknownLink(text: string): ConclaveError {
  const parts = partsOf(text);
  const kind = ['story', 'level', 'topic'].find((it) => parts.has(it));
  const name = abbreviate(kind === undefined ? text : (parts.get(kind) ?? ''), NAME_CHARS_SHOWN);
  return new ConclaveError('INPUT', `there is no ${kind ?? 'view'} '${name}'`);
}

function partsOf(text: string): URLSearchParams {
  if (text.length > HASH_CHARS) throw new ConclaveError('INPUT', 'the link is too long');
  return new URLSearchParams(text);
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new ConclaveError('INPUT', 'the link is incomplete or corrupt; copy it again', { cause });
  }
}
