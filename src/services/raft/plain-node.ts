/**
 * A Raft node without a service. It loads no user code, so its thread can start from a bundle,
 * which is much faster (`src/runtime/platform/bundle.ts`).
 */
export { actor } from './raft-node.js';
