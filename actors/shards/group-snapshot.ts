/**
 * The snapshot format of a group: its configurations, the state of each shard, and each shard's
 * content. It is written in chunks, which all reflect the moment when the snapshot was taken.
 */

import { limit } from '../../machines/limits.js';
import type { Shard, ShardConfiguration } from '../../machines/shards/configuration.js';
import { SHARD_VALUES } from '../../machines/shards/shard.js';
import { type ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import { UnitReader } from '../codec/unit-reader.js';
import type { RestoreSink } from '../raft/backlog.js';
import type { Replicated } from '../rsm/replicated.js';
import { CONFIGURATION } from './configuration-codec.js';
import type { ShardSlot } from './shard-slot.js';

const SNAPSHOT_VERSION = 1;
/** The same format, of a group whose log has had the entry `separateClocks`. */
const SNAPSHOT_VERSION_SEPARATE_CLOCKS = 2;
/** Marks the end of a shard's chunks. */
const END = 0xffff_ffff;
const SMALL_BYTES = limit('group.copiedPieceBytes', 4096, [1, 128]);

/** The parts of a slot that a snapshot holds. */
type StoredSlot = Pick<ShardSlot, 'state' | 'staged'> & {
  readonly content: Pick<Replicated, 'snapshot'> | undefined;
};

/** The state of a group apart from its shards. */
interface GroupHead {
  readonly configuration: ShardConfiguration;
  readonly before: ShardConfiguration;
  readonly hasSeparateClocks: boolean;
}

export function writeGroupSnapshot(
  { configuration, before, hasSeparateClocks }: GroupHead,
  slots: readonly StoredSlot[],
): Iterable<Uint8Array> {
  const version = hasSeparateClocks ? SNAPSHOT_VERSION_SEPARATE_CLOCKS : SNAPSHOT_VERSION;
  const head = new ByteWriter(4096).u8(version);
  CONFIGURATION.write(head, configuration);
  CONFIGURATION.write(head, before);
  head.u32(slots.length);
  for (const { state, staged } of slots) {
    const { number, peer, copy, chunks } = state.context;
    head.u8(SHARD_VALUES.indexOf(state.value)).number(number).u32(peer).number(copy).u32(chunks);
    head.u32(staged.length);
  }
  const staged = slots.map((slot) => [...slot.staged]);
  // Capture all shards now. Their chunks are produced later, on demand.
  const contents = slots.map(({ content }) => content?.snapshot());
  return chunksOf(head.finish(), staged, contents);
}

function* chunksOf(
  head: Uint8Array,
  staged: readonly (readonly Uint8Array[])[],
  contents: readonly (Uint8Array | Iterable<Uint8Array> | undefined)[],
): Generator<Uint8Array> {
  yield head;
  for (const [shard, pieces] of staged.entries()) {
    yield* framed(pieces);
    const content = contents[shard];
    if (content !== undefined) yield* framed(content instanceof Uint8Array ? [content] : content);
    yield new ByteWriter(4).u32(END).finish();
  }
}

/** Prefixes each chunk with its length. A large chunk is not copied, and its buffer is reused. */
function* framed(
  pieces: Iterable<Uint8Array>,
): Generator<Uint8Array, void, Uint8Array | undefined> {
  const iterator: Iterator<Uint8Array, unknown, Uint8Array | undefined> = pieces[Symbol.iterator]();
  for (let next = iterator.next(); next.done !== true;) {
    const piece = next.value;
    if (piece.length < SMALL_BYTES()) {
      yield new ByteWriter(4 + piece.length).bytes(piece).finish();
      next = iterator.next();
    } else {
      yield new ByteWriter(4).u32(piece.length).finish();
      next = iterator.next(yield piece);
    }
  }
}

/** Restores the slots from a stream of chunks, then calls `done` with the rest of the state. */
export function groupRestoring(
  slots: readonly ShardSlot[],
  emptyOf: (shard: Shard) => Replicated,
  done: (head: GroupHead) => void,
): RestoreSink {
  const units = new UnitReader();
  let head: Head | undefined;
  let shard = 0;
  let content: RestoreSink | undefined;
  const take = ({ stagedCounts }: Head, piece: Uint8Array): void => {
    const slot = slots[shard] as ShardSlot;
    if (slot.staged.length < (stagedCounts[shard] as number)) {
      slot.stage(piece, () => emptyOf(shard));
      return;
    }
    if (content === undefined) {
      slot.content = emptyOf(shard);
      content = slot.content.beginRestore(0);
    }
    content.take(piece);
  };
  const read = (reader: ByteReader): boolean => {
    if (head === undefined) {
      head = readHead(reader, slots);
      return true;
    }
    const length = reader.u32();
    if (length !== END) take(head, reader.raw(length));
    else {
      content?.end();
      content = undefined;
      shard++;
    }
    return shard < slots.length;
  };
  return {
    take: (bytes) => {
      if (shard < slots.length) units.take(bytes, read);
    },
    end: () => {
      if (head === undefined || shard < slots.length) {
        throw new MalformedMessage('a snapshot is cut off');
      }
      done(head);
    },
  };
}

interface Head extends GroupHead {
  readonly stagedCounts: readonly number[];
}

function readHead(reader: ByteReader, slots: readonly ShardSlot[]): Head {
  const version = reader.u8();
  const hasSeparateClocks = version === SNAPSHOT_VERSION_SEPARATE_CLOCKS;
  if (version !== SNAPSHOT_VERSION && !hasSeparateClocks) {
    throw new MalformedMessage(`a snapshot of version ${version}`);
  }
  const configuration = CONFIGURATION.read(reader);
  const before = CONFIGURATION.read(reader);
  if (reader.u32() !== slots.length) throw new MalformedMessage('another number of shards');
  const stagedCounts = slots.map((slot) => {
    const value = SHARD_VALUES[reader.u8()];
    if (value === undefined) throw new MalformedMessage('a shard in no known state');
    const [number, peer, copy] = [reader.count(), reader.u32(), reader.count()];
    slot.state = { value, context: { number, peer, copy, chunks: reader.u32() } };
    return reader.u32();
  });
  return { configuration, before, hasSeparateClocks, stagedCounts };
}
