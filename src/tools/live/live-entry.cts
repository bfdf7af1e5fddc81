/** The entry point of the visualizer's thread. See `thread-entry.cts` for why it is CommonJS. */
import type { LiveBoot } from './live-protocol.js' with { 'resolution-mode': 'import' };

const { parentPort, workerData } = require('node:worker_threads');

void import('./live-thread.js').then(({ runLiveThread }) =>
  runLiveThread(workerData as LiveBoot, parentPort),
);
