/** The injected bugs of the shared journal. */
import type { SegmentFile } from '../../../runtime/storage/log/log-files.js';
import type { JournalHooks } from '../../sim/shared-thread.js';

interface JournalBug extends JournalHooks {
  readonly what: string;
  readonly caughtBy: readonly string[];
}

const caughtBy = ['disk.durability', 'disk.recovery'];

export const JOURNAL_BUGS: Readonly<Record<string, JournalBug>> = {
  'checkpoint-deletes-new-copies': {
    what: 'a checkpoint also deletes the copies that were made while it synced the logs',
    caughtBy,
    log: (log) => {
      const truncateSoon = log.truncateSoon.bind(log);
      log.truncateSoon = (_, done) => truncateSoon(Number.POSITIVE_INFINITY, done);
    },
  },
  'checkpoint-ignores-failed-sync': {
    what: "a checkpoint deletes its copies although a log's sync has failed",
    caughtBy,
    ...withFiles((file) => {
      const syncSoon = file.syncSoon?.bind(file);
      return { syncSoon: (done) => syncSoon?.(() => done(null)) };
    }),
  },
  'replay-without-sync': {
    what: 'a start replays the journal and deletes it without syncing the logs',
    caughtBy,
    ...withFiles(() => ({ sync: () => {} })),
  },
};

/** Replaces methods of each segment that the journal opens. */
function withFiles(methods: (file: SegmentFile) => Partial<SegmentFile>): JournalHooks {
  return {
    segments: (right) => ({
      ...right,
      open: (path) => {
        const file = right.open(path);
        return Object.assign(file, methods(file));
      },
    }),
  };
}
