/**
 * Prepares a job's inputs for splitting, so that tasks read only regular UTF-8 files. A file that
 * is already in that form is read in place. Anything else (other encodings, CR line endings,
 * compressed files, pipes and files in `/proc`) is converted once into the job's directory, where
 * any attempt in any process can read any part of it.
 */
import {
  closeSync,
  createReadStream,
  createWriteStream,
  fstatSync,
  openSync,
  statSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { readFully } from '../../../runtime/storage/files/full-transfers.js';
import { ConclaveError, isDiskFull, messageOf } from '../../../runtime/support/errors.js';
import { COMPRESSION_LAYERS_MAX } from '../../../runtime/text/archives.js';
import { detectCompression } from '../../../runtime/text/compression.js';
import { refuseNul } from '../../../runtime/text/invalid-text.js';
import { type Encoding, encodingOf, transcode } from '../../../runtime/text/text-encoding.js';
import { BadInputError } from '../attempt-errors.js';
import { convertCrLineEndings, hasCrLineEndings } from './carriage-returns.js';
import { inputChanged, requireUnchanged, takeFingerprint } from './input-fingerprint.js';
import type { InputFile } from './inputs.js';

/**
 * The paths of this process's standard input. It may be a socket, which cannot be opened by path.
 */
const STANDARD_INPUT = /^\/(dev\/stdin|dev\/fd\/0|proc\/self\/fd\/0)$/;
const READ_BYTES = 1 << 16;
/** The number of leading bytes that are read to find a file's format and line endings. */
const HEAD_BYTES = 8192;
const UTF8_MARK_BYTES = 3;

export interface TextOptions {
  /** The directory for converted copies. The caller removes it. */
  readonly directory: string;
  /** The encoding of files without a byte order mark. */
  readonly encoding?: Encoding | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Decides whether a file with CR line endings stays unchanged; default: it is converted. */
  readonly keepsCr?: ((file: string) => boolean) | undefined;
}

/**
 * Returns the inputs as UTF-8 files. Rejects with `INPUT` if one is not text. The map tasks
 * validate UTF-8, and search the rest of a file that is read in place for NUL characters.
 */
export async function textsOf(
  inputs: readonly InputFile[],
  options: TextOptions,
): Promise<readonly InputFile[]> {
  // Fingerprint all files before converting any, because a conversion can take minutes.
  const inspected = inputs.map((input) => {
    try {
      if (input.isStream === true) return { input, isPlain: false };
      return inspect(input, inputs.length, options);
    } catch (cause) {
      throw asInputError(input, cause);
    }
  });
  const texts: InputFile[] = [];
  for (const [number, { input, isPlain }] of inspected.entries()) {
    try {
      texts.push(isPlain ? input : await convertToUtf8(input, number, options));
    } catch (cause) {
      throw asInputError(input, cause);
    }
  }
  return texts;
}

function asInputError({ file }: InputFile, cause: unknown): ConclaveError {
  if (cause instanceof BadInputError) return new ConclaveError('INPUT', cause.message, { cause });
  const code = isDiskFull(cause) ? 'OUTPUT' : 'INPUT';
  return new ConclaveError(code, `cannot read ${file}: ${messageOf(cause)}`, { cause });
}

/** The buffer for the start of a file. `inspect` is synchronous, so all calls can share it. */
const HEAD = Buffer.allocUnsafeSlow(HEAD_BYTES);

/** Adds the fingerprint to a file, and checks whether tasks can read the file in place. */
function inspect(
  listed: InputFile,
  filesCount: number,
  { encoding, keepsCr }: TextOptions,
): { readonly input: InputFile; readonly isPlain: boolean } {
  const fd = openSync(listed.path, 'r');
  try {
    const fingerprint = takeFingerprint(fd, filesCount);
    const { sizeBytes } = fingerprint;
    const head = HEAD.subarray(0, readFully(fd, HEAD, 0));
    if (fstatSync(fd).size < listed.sizeBytes) throw inputChanged(listed.file, 'it was truncated');
    // Files in /proc report a size of 0, and files in /sys report a wrong size.
    if (head.length !== Math.min(sizeBytes, HEAD_BYTES)) return { input: listed, isPlain: false };
    const input = { ...listed, sizeBytes, fingerprint };
    if (detectCompression(head) !== undefined) return { input, isPlain: false };
    const form = encodingOf(head, encoding);
    if (form.name !== 'utf-8' || form.hasMark) return { input, isPlain: false };
    refuseNul(head, encoding?.name, (index) => `byte ${index}`);
    const hasCr = !head.includes('\n') && hasCrLineEndings(fd, sizeBytes);
    return { input, isPlain: !hasCr || keepsCr?.(input.file) === true };
  } finally {
    closeSync(fd);
  }
}

async function convertToUtf8(
  input: InputFile,
  number: number,
  { directory, encoding, signal, keepsCr }: TextOptions,
): Promise<InputFile> {
  const path = join(directory, `input-${number}`);
  async function* text(file: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let offset = 0;
    for await (const chunk of utf8Of(file, encoding)) {
      refuseNul(chunk, encoding?.name, (index) => `byte ${offset + index} of its text`);
      offset += chunk.length;
      yield chunk;
    }
  }
  await pipeline(sourceOf(input), text, createWriteStream(path), signal ? { signal } : {});
  const sizeBytes = statSync(path).size;
  await convertCrLineEndings(path, sizeBytes, () => keepsCr?.(input.file) === true, signal);
  return { file: input.file, path, sizeBytes };
}

function sourceOf(input: InputFile): Readable {
  if (STANDARD_INPUT.test(input.path)) return process.stdin;
  if (input.fingerprint === undefined) return createReadStream(input.path);
  return Readable.from(plannedBytesOf(input), { objectMode: false });
}

/** Reads a file up to its planned size, and checks its fingerprint before and after. */
async function* plannedBytesOf(input: InputFile): AsyncGenerator<Buffer> {
  const { file, path, sizeBytes, fingerprint } = input;
  const handle = await open(path);
  try {
    requireUnchanged(handle.fd, file, fingerprint);
    for (let position = 0; position < sizeBytes;) {
      const buffer = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, sizeBytes - position));
      const { bytesRead } = await handle.read(buffer, 0, buffer.length, position);
      if (bytesRead === 0) throw inputChanged(file, 'it was truncated');
      position += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
    requireUnchanged(handle.fd, file, fingerprint);
  } finally {
    await handle.close();
  }
}

/** Decompresses and decodes a file to UTF-8, without a byte order mark. */
async function* utf8Of(
  file: AsyncIterable<Buffer>,
  encoding: Encoding | undefined,
  layers = 0,
): AsyncGenerator<Buffer> {
  const { head, chunks } = await peekHead(file);
  const compression = layers < COMPRESSION_LAYERS_MAX ? detectCompression(head) : undefined;
  if (compression !== undefined) {
    yield* utf8Of(compression.stream(chunks), encoding, layers + 1);
    return;
  }
  const form = encodingOf(head, encoding);
  if (form.name !== 'utf-8') {
    yield* transcode(chunks, form);
    return;
  }
  // UTF-8 is copied without decoding, because `sort` keeps invalid bytes.
  let skipped = form.hasMark ? UTF8_MARK_BYTES : 0;
  for await (const chunk of chunks) {
    yield chunk.subarray(skipped);
    skipped = 0;
  }
}

/** Reads enough to detect the file's format. `chunks` yields the whole file, including `head`. */
async function peekHead(
  file: AsyncIterable<Buffer>,
): Promise<{ readonly head: Buffer; readonly chunks: AsyncIterable<Buffer> }> {
  const iterator = file[Symbol.asyncIterator]();
  const parts: Buffer[] = [];
  for (let size = 0; size < HEAD_BYTES;) {
    const { done, value } = await iterator.next();
    if (done === true) break;
    parts.push(value);
    size += value.length;
  }
  const head = Buffer.concat(parts);
  async function* chunks(): AsyncGenerator<Buffer> {
    if (head.length > 0) yield head;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  return { head, chunks: chunks() };
}
