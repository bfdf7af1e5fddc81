/** Lets a preloaded script stall the file operations that a server runs in the background. */
import type { IoCall } from '../../../src/runtime/storage/files/io-threads.js';

/**
 * Returns source text that holds each call of `name` for as long as the script's function `isHeld`
 * returns true for its arguments. The call occupies its worker meanwhile, as on a stalled disk.
 */
export function holdBackgroundCalls(name: IoCall[0], isHeld: string): string {
  return `{
    const { prototype } = require('node:worker_threads').Worker;
    const { postMessage } = prototype;
    prototype.postMessage = function (call, ...rest) {
      const mustWait = call?.[0] === '${name}' && ${isHeld}(...call.slice(1));
      if (mustWait) setTimeout(() => this.postMessage(call), 5);
      else postMessage.call(this, call, ...rest);
    };
  }`;
}
