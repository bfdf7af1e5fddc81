/**
 * Generates deterministic text for the MapReduce benchmark. Made-up words are sampled by Zipf's
 * law, so that, as in real text, a few words dominate and most are rare. 200 MB contain about 28.7
 * million words, 218,000 of them distinct.
 */
import { closeSync, existsSync, linkSync, mkdirSync, openSync, statSync, writeSync } from 'node:fs';
import { basename, join } from 'node:path';

const VOCABULARY_SIZE = 218_600;
const LETTERS = 'etaoinshrdlcumwfgypbvkjxqz';
const WORDS_PER_LINE = 12;
const BUFFER_BYTES = 1 << 20;

/** xorshift32, which is good enough for text and gives the same values on every machine. */
function makeRandom(seed: number): () => number {
  let state = seed | 0 || 1;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return state >>> 0;
  };
}

/** Creates distinct words. As in real text, the more frequent (earlier) ones are shorter. */
function makeVocabulary(random: () => number): Uint8Array[] {
  const words = new Set<string>();
  while (words.size < VOCABULARY_SIZE) {
    const base = 1.95 + Math.sqrt(Math.sqrt(words.size)) * 0.45;
    const length = Math.max(1, Math.round(base + (random() % 5)) - 1);
    let word = '';
    for (let i = 0; i < length; i++) {
      // The product of two random numbers favours the frequent letters.
      const at = ((random() % 26) * (random() % 26)) / 26;
      word += LETTERS[Math.floor(at)];
    }
    if (random() % 12 === 0) word = word.charAt(0).toUpperCase() + word.slice(1);
    words.add(word);
  }
  return [...words].map((word) => Buffer.from(word));
}

/** Builds a lookup table that maps a uniform index to a rank by Zipf's law with exponent 1. */
function makeRanks(): Uint32Array {
  const weights = new Float64Array(VOCABULARY_SIZE);
  let total = 0;
  for (let rank = 0; rank < VOCABULARY_SIZE; rank++) total += weights[rank] = 1 / (rank + 1);
  const ranks = new Uint32Array(1 << 22);
  let rank = 0;
  let reached = (weights[0] as number) / total;
  for (let i = 0; i < ranks.length; i++) {
    while (i / ranks.length > reached && rank < VOCABULARY_SIZE - 1) {
      rank++;
      reached += (weights[rank] as number) / total;
    }
    ranks[i] = rank;
  }
  return ranks;
}

function writeFile(path: string, sizeBytes: number, text: TextSource): void {
  const buffer = Buffer.alloc(BUFFER_BYTES + 256);
  const file = openSync(path, 'w');
  let written = 0;
  let used = 0;
  let wordsInLine = 0;
  while (written + used < sizeBytes) {
    const word = text.vocabulary[text.ranks[text.random() >>> 10] as number] as Uint8Array;
    buffer.set(word, used);
    used += word.length;
    wordsInLine = (wordsInLine + 1) % WORDS_PER_LINE;
    if (text.random() % 14 === 0) buffer[used++] = 44;
    buffer[used++] = wordsInLine === 0 ? 10 : 32;
    if (used >= BUFFER_BYTES) {
      written += writeSync(file, buffer, 0, used);
      used = 0;
    }
  }
  buffer[used - 1] = 10;
  writeSync(file, buffer, 0, used);
  closeSync(file);
}

interface TextSource {
  readonly vocabulary: readonly Uint8Array[];
  readonly ranks: Uint32Array;
  readonly random: () => number;
}

export interface CorpusOptions {
  /** The output directory. An existing corpus there is reused. */
  readonly directory: string;
  readonly totalBytes: number;
  readonly files: number;
}

/** Writes the corpus and returns the paths of its files. */
export function makeCorpus(options: CorpusOptions): string[] {
  const { directory, totalBytes, files } = options;
  mkdirSync(directory, { recursive: true });
  const sizeBytes = Math.floor(totalBytes / files);
  const paths = Array.from({ length: files }, (_, i) =>
    join(directory, `text-${String(i).padStart(3, '0')}.txt`),
  );
  if (paths.every((path) => existsSync(path) && statSync(path).size >= sizeBytes)) return paths;
  const vocabulary = makeVocabulary(makeRandom(20261120));
  const ranks = makeRanks();
  for (const [i, path] of paths.entries()) {
    writeFile(path, sizeBytes, { vocabulary, ranks, random: makeRandom(7919 * (i + 1)) });
  }
  return paths;
}

const LOG_START_MS = Date.UTC(2026, 0, 1);
const LOG_SPAN_MS = 30 * 86_400_000;

/** Writes an access log in random order. A line has about 75 bytes, and starts with its time. */
export function makeLog(path: string, sizeBytes: number): void {
  const random = makeRandom(20261231);
  const pick = (...choices: string[]) => choices[random() % choices.length];
  const file = openSync(path, 'w');
  for (let written = 0; written < sizeBytes;) {
    let text = '';
    while (text.length < Math.min(BUFFER_BYTES, sizeBytes - written)) {
      const time = new Date(LOG_START_MS + (random() % LOG_SPAN_MS)).toISOString();
      const client = `10.${random() % 8}.${random() % 256}.${random() % 256}`;
      const url = `/api/${pick('users', 'orders', 'items', 'search')}/${random() % 1_000_000}`;
      const reply = `${pick('200', '200', '404', '500')} ${random() % 50_000} ${random() % 900}ms`;
      text += `${time} ${client} ${pick('GET', 'GET', 'POST', 'PUT')} ${url} ${reply}\n`;
    }
    written += writeSync(file, text);
  }
  closeSync(file);
}

/** Repeats the corpus with hard links, so that the copies take no disk space. */
export function repeated(files: readonly string[], directory: string, copies: number): string {
  mkdirSync(directory);
  for (let copy = 0; copy < copies; copy++) {
    for (const file of files) linkSync(file, join(directory, `${copy}-${basename(file)}`));
  }
  return directory;
}
