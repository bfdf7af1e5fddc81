/** The content of a key/value store. */
import type { SharedContent } from '../../store/remote/shared-store.js';
import { checkKvOperation } from './operation-check.js';

export const KV_CONTENT: SharedContent = {
  name: 'kv',
  module: new URL('./kv-replica.js', import.meta.url),
  check: checkKvOperation,
};
