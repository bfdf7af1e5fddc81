/**
 * The worker of `io-threads.ts`. It runs one blocking call of `node:fs` for each message. It is
 * CommonJS and imports nothing else, because Node reads ES modules on its shared thread pool.
 */
import type { IoCall, IoReply } from './io-threads.js' with { 'resolution-mode': 'import' };

const fs = require('node:fs');
const { parentPort } = require('node:worker_threads');

function perform([name, ...args]: IoCall): IoReply {
  try {
    return { value: fs[`${name}Sync`](...args) };
  } catch (error) {
    // A cloned error would lose its code.
    const { message, code, errno, syscall, path } = error as NodeJS.ErrnoException;
    return { error: { message, code, errno, syscall, path } };
  }
}

parentPort?.on('message', (call: IoCall) => parentPort.postMessage(perform(call)));
// The first message reports that the worker has started.
parentPort?.postMessage({});
