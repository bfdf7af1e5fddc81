/** A synchronous stand-in for the channel of `feed.ts`, between a reader and its actor. */
import { EventEmitter } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import { copyData } from '../../../actors/copy-data.js';
import type { ThreadReader } from '../../services/system/application/thread-reader.js';
import type { Report } from '../../services/system/threads/feed.js';

/** `onError` receives the exceptions of the reader's listeners. Returns a function that closes. */
export function connect(
  reader: ThreadReader,
  onChannel: (port: MessagePort) => void,
  onError: (error: unknown) => void,
): () => void {
  const near = new EventEmitter();
  const far = new EventEmitter();
  /** The reader sends its first requests before the actor listens. */
  let early: unknown[] | undefined = [];
  const request = (message: unknown) => early?.push(message) ?? far.emit('message', message);
  const report = (message: unknown): void => {
    try {
      // A list has the members' own state values. All other reports have encoded states.
      near.emit('message', (message as Report).type === 'list' ? copyData(message) : message);
    } catch (error) {
      onError(error);
    }
  };
  reader.open(portOf(near, request));
  onChannel(portOf(far, report));
  for (const message of early) far.emit('message', message);
  early = undefined;
  return () => {
    far.removeAllListeners();
    near.emit('close');
  };
}

function portOf(events: EventEmitter, postMessage: (message: unknown) => unknown): MessagePort {
  return Object.assign(events, { postMessage }) as unknown as MessagePort;
}
