/** The built-in models, under the names that `conclave check --model` accepts. */
import { kv, register } from './kv.js';
import { lock } from './lock.js';
import { versionedKv } from './versioned-kv.js';

/**
 * The built-in models: `kv`, `register`, `versionedKv` (also named `'versioned-kv'`) and `lock`.
 *
 * @example
 * const result = checkLinearizable(history, models.register);
 */
export const models = { kv, register, versionedKv, 'versioned-kv': versionedKv, lock } as const;
