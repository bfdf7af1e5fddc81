/**
 * The entry point of `npm start`. It runs the given command (`npm start -- sim --list`), or the
 * demo if there is none. Options without a command (`npm start -- --json`) go to the demo, except
 * for `--help` and `--version`.
 */
import { enter } from '../tools/cli/enter.js';

const OWN_WORDS = ['-h', '--help', '-v', '--version'];

const words = process.argv.slice(2);
const first = words.find((word) => !word.startsWith('-'));
const isDemo = first === undefined && !words.some((word) => OWN_WORDS.includes(word));
await enter(isDemo ? ['demo', ...words] : words);
