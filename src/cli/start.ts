/**
 * The entry point of `npm start`. It runs the given command (`npm start -- sim --list`), or the
 * demo if there is none. Options without a command (`npm start -- --json`) go to the demo, except
 * for `--help` and `--version`.
 */

import { enter } from '../tools/cli/enter.js';
import { SHARED_OPTIONS } from '../tools/cli/overview.js';

const OWN_WORDS = ['-h', '--help', '-v', '--version'];

const words = process.argv.slice(2);
// Only the shared options can precede a command. A word after any other option may be its value.
const first = words.find((word) => !SHARED_OPTIONS.some(([flag]) => flag === word));
const hasCommand = first !== undefined && !first.startsWith('-');
const isDemo = !hasCommand && !words.some((word) => OWN_WORDS.includes(word));
await enter(isDemo ? ['demo', ...words] : words);
