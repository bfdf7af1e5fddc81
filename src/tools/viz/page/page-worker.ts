/** Starts web workers. Each loads the page's own script, so the page stays one file. */
import { byId } from './dom.js';

let url: string | undefined;

/** `main.ts` chooses the worker's entry point by the name. */
export function startWorker(name: 'elections' | 'search'): Worker {
  // Chromium starts no module worker from a page on disk, so the script runs as a classic one.
  const parts = ['"use strict";', byId('visualizer').textContent ?? ''];
  url ??= URL.createObjectURL(new Blob(parts, { type: 'text/javascript' }));
  return new Worker(url, { name });
}
