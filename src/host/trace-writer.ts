/**
 * Writes what happens in a system on threads as a trace file, while it happens. Such a trace can be
 * read and drawn; it cannot be run again, because no seed fixes the schedule of threads (each
 * actor's recording replays, see `ActorSystemOptions.recording`).
 */
import { createWriteStream } from 'node:fs';
import { finished } from 'node:stream/promises';
import { ConclaveError, messageOf } from '../errors.js';
import { PRIVATE_FILE } from '../storage/file-modes.js';
import { TRACE_VERSION, type TraceEvent, type TraceHeader } from '../trace/record.js';
import { formatTrace } from '../trace/trace-file.js';
import type { ActorSystem } from './actor-system.js';

/**
 * Starts to write; call what it returns to end the file. That rejects with `OUTPUT` when the file
 * could not be written.
 */
export function writeTrace(system: ActorSystem, path: string): () => Promise<void> {
  const stream = createWriteStream(path, { mode: PRIVATE_FILE });
  const written = finished(stream).catch((cause: unknown) => {
    const message = `the trace '${path}' cannot be written: ${messageOf(cause)}`;
    throw new ConclaveError('OUTPUT', message, { cause });
  });
  // Whoever ends the file hears of a failure.
  written.catch(() => {});
  const [first] = formatTrace(threadsHeader(system), []);
  stream.write(first);
  const stop = system.observe((events: readonly TraceEvent[]) => {
    stream.write(events.map((event) => `${JSON.stringify(event)}\n`).join(''));
  });
  return async () => {
    await stop();
    stream.end();
    await written;
  };
}

/** The head of a trace of a system's threads: no seed fixes their schedule. */
export function threadsHeader({ seed }: ActorSystem): TraceHeader {
  return {
    trace: 'conclave',
    version: TRACE_VERSION,
    host: 'threads',
    seed: /^\d{1,20}$/.test(seed) ? seed : null,
    scenario: null,
    options: {},
  };
}
