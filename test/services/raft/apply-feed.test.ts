import { test } from 'tap';
import { LogCache } from '../../../actors/log-cache.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import { ApplyFeed, type FeedPort } from '../../../src/services/raft/apply-feed.js';
import {
  type Applied,
  ApplyStream,
  FEED_WINDOW_BYTES,
} from '../../../src/services/raft/apply-stream.js';
import type { FromNode, ToNode } from '../../../src/services/raft/node-protocol.js';

const SIZE_BYTES = 5_000_000;
const configuration = simpleConfiguration({ voters: ['a'], learners: [] });

const fillOf = (at: number): number => (at * 31 + (at >> 12)) & 0xff;

/** A node that has a snapshot of 5 MB at entry 100 and nothing before it, and its feed. */
function laggingBehind() {
  const open = new Set<string>();
  let bytesRead = 0;
  const snapshots = new SnapshotStore({
    files: {
      create: () => {
        throw new Error('nothing is written here');
      },
      open: ({ file, sizeBytes }) => {
        open.add(file);
        const read = (offset: number, length: number): Uint8Array => {
          if (!open.has(file)) throw new Error(`'${file}' is closed`);
          const part = new Uint8Array(Math.min(length, sizeBytes - offset));
          bytesRead += part.byteLength;
          return part.map((_, at) => fillOf(offset + at));
        };
        return { sizeBytes, read, close: () => open.delete(file) };
      },
      keepOnly: () => {},
    },
  });
  const put = (index: number, file: string): void => {
    snapshots.put({ index, term: 1, configuration }, { file, sizeBytes: SIZE_BYTES });
  };
  put(100, 'first');
  const log = new LogCache();
  log.reset(100);
  const feed = new ApplyFeed({ apply: () => {}, restore: () => {} }, log, snapshots, (work) =>
    work(),
  );
  feed.restore(100, 1, new Uint8Array());
  const takeBytesRead = (): number => {
    const bytes = bytesRead;
    bytesRead = 0;
    return bytes;
  };
  return { feed, open, put, takeBytesRead };
}

test('raft: a lagging reader gets a large snapshot in chunks, at most one window per turn', async (t) => {
  const { feed, open, put, takeBytesRead } = laggingBehind();
  const toStream: FromNode[] = [];
  const toNode: ToNode[] = [];
  const port: FeedPort = { postMessage: (message) => toStream.push(message) };
  const stream = new ApplyStream(
    1,
    1,
    (message) => toNode.push(message),
    () => {},
  );
  stream.resume();
  let turns = 0;
  let most = 0;
  while (toNode.length > 0) {
    const message = toNode.shift() as Exclude<ToNode, { type: 'snapshot' }>;
    takeBytesRead();
    feed.handle(message, port);
    most = Math.max(most, takeBytesRead());
    // A newer one takes its place while it is on its way.
    if (++turns === 2) put(200, 'second');
    for (const it of toStream.splice(0)) {
      if (it.type === 'restored') stream.take(it);
    }
  }
  t.ok(most <= FEED_WINDOW_BYTES, `${most} bytes in a turn`);
  t.ok(turns > SIZE_BYTES / FEED_WINDOW_BYTES, `${turns} turns`);
  const { value } = await stream.next();
  const { bytes, index } = value as Extract<Applied, { type: 'snapshot' }>;
  t.equal(index, 100);
  t.equal(bytes.byteLength, SIZE_BYTES);
  t.ok(bytes.every((byte, at) => byte === fillOf(at)));
  t.same([...open], ['second'], 'the older snapshot is released after its last chunk');
});

test('raft: a snapshot is released when no reader needs it', async (t) => {
  for (const leave of ['end', 'drop'] as const) {
    const { feed, open, put } = laggingBehind();
    const port: FeedPort = { postMessage: () => {} };
    feed.handle({ type: 'feed', id: 1, from: 1, windowBytes: FEED_WINDOW_BYTES }, port);
    put(200, 'second');
    t.same([...open], ['first', 'second']);
    if (leave === 'end') feed.handle({ type: 'endFeed', id: 1 }, port);
    else feed.drop(port);
    t.same([...open], ['second'], leave);
  }
});
