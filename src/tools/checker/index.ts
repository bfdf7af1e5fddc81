/**
 * The linearizability checker. It is pure, so it runs in Node.js, the simulator and the browser. It
 * has no clock of its own: pass `now` along with `timeoutMs`, or set a step limit. The public
 * `conclave/checker` entry point supplies `now`.
 */
export { parseHistory } from './history-lines.js';
export type { Model } from './model.js';
export { models } from './models/index.js';
export type { Operation } from './operation.js';
export { verify } from './verify.js';
