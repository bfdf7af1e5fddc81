/**
 * The log of an actor whose system has neither `dataDir` nor `memory: true`. If it took records,
 * an unset environment variable as `dataDir` would lose acknowledged writes at every restart.
 */
import { usage } from '../../support/errors.js';
import { MemoryLog } from './memory-log.js';

export class RefusingLog extends MemoryLog {
  override append(): never {
    throw usage(
      'storage.write failed, because dataDir is not set: pass ActorSystem.start the directory ' +
        'that keeps the logs, or memory: true for logs that are lost when their actor restarts',
    );
  }
}
