import { test } from 'tap';
import {
  type LastSnapshotsOptions,
  takeLastSnapshots,
} from '../../../src/store/replicas/last-snapshots.js';

const MIB = 1024 * 1024;
const ROOMY = { freeBytes: 1000 * MIB, reserveBytes: 100 * MIB };

/** Logs of 100 entries. */
const NODES: Readonly<Record<string, { logMib: number; snapshotIndex: number; dataMib: number }>> =
  {
    worth: { logMib: 10, snapshotIndex: 0, dataMib: 30 },
    small: { logMib: 0.5, snapshotIndex: 0, dataMib: 0 },
    covered: { logMib: 10, snapshotIndex: 99, dataMib: 1 },
    huge: { logMib: 10, snapshotIndex: 0, dataMib: 1000 },
  };

async function snapshotsWith(
  more: Partial<LastSnapshotsOptions>,
  snapshot = async (): Promise<void> => {},
): Promise<string[]> {
  const asked: string[] = [];
  await takeLastSnapshots({
    sizes: new Map(
      ['silent', ...Object.keys(NODES)].map((it) => [it, (NODES[it]?.dataMib ?? 0) * MIB]),
    ),
    replicas: {
      status: async (node) => {
        const found = NODES[node];
        if (found === undefined) throw new Error('no reply');
        const { logMib, snapshotIndex } = found;
        return { firstIndex: 1, lastIndex: 100, snapshotIndex, persistBytes: logMib * MIB };
      },
      snapshot: (nodes) => {
        asked.push(...nodes);
        return snapshot();
      },
    },
    space: async () => ROOMY,
    ...more,
  });
  return asked;
}

test('last snapshots: only a replica with a long log to replay writes one', async (t) => {
  t.same(await snapshotsWith({}), ['worth']);
});

test('last snapshots: none is written if free disk space is low or unknown', async (t) => {
  t.same(await snapshotsWith({ space: async () => ({ ...ROOMY, freeBytes: MIB }) }), []);
  t.same(await snapshotsWith({ space: () => Promise.reject(new Error('unknown')) }), []);
});

test('last snapshots: one that fails, or never ends, does not keep the server from stopping', async (t) => {
  t.same(await snapshotsWith({}, () => Promise.reject(new Error('failed'))), ['worth']);
  t.same(await snapshotsWith({ limitMs: 1 }, () => new Promise(() => {})), ['worth']);
});
