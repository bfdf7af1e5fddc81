/**
 * Streams the events of a running system to a trace file. Such a trace can be inspected and
 * visualized but not re-executed, because thread scheduling is not deterministic. To replay a
 * single actor, see `ActorSystemOptions.recording`.
 */
import { createWriteStream } from 'node:fs';
import { finished } from 'node:stream/promises';
import { PRIVATE_FILE } from '../storage/files/file-modes.js';
import { ConclaveError, messageOf } from '../support/errors.js';
import { TRACE_VERSIONS, type TraceEvent, type TraceHeader } from '../trace/record.js';
import { formatTrace } from '../trace/trace-file.js';
import type { ActorSystem } from './actor-system.js';

/**
 * Starts writing a trace file. Returns a function that finishes the file, and rejects with `OUTPUT`
 * if the file could not be written.
 *
 * @example
 * const finish = writeTrace(system, 'run.jsonl');
 * await system.spawn({ name: 'counter', module: counterUrl });
 * await finish(); // then: conclave viz --replay run.jsonl
 */
export function writeTrace(system: ActorSystem, path: string): () => Promise<void> {
  const stream = createWriteStream(path, { mode: PRIVATE_FILE });
  const written = finished(stream).catch((cause: unknown) => {
    const message = `the trace '${path}' cannot be written: ${messageOf(cause)}`;
    throw new ConclaveError('OUTPUT', message, { cause });
  });
  // The returned function reports the failure.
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

/** The header of a trace that was recorded on real threads. */
export function threadsHeader({ seed }: ActorSystem): TraceHeader {
  return {
    trace: 'conclave',
    version: TRACE_VERSIONS.threads,
    host: 'threads',
    seed: /^\d{1,20}$/.test(seed) ? seed : null,
    scenario: null,
    options: {},
  };
}
