/**
 * Captures all groups of a store at one consistent cut. The caller supplies the I/O, so that the
 * simulator runs this protocol too. See docs/inside/storage.md.
 */
import { ByteReader } from '../../../actors/codec/bytes.js';
import { type Capture, decodeCapture, newestCopies } from '../../../actors/rsm/backup-protocol.js';

/** Each method yields a `Wait` to its driver, and does not return if the attempt has failed. */
export interface CutPorts<Group, Wait> {
  /** Fetches the current groups from the controller. */
  groups(): Generator<Wait, readonly Group[]>;
  /** Queries all of these groups concurrently, and returns the bodies of their replies. */
  askAll(
    groups: readonly Group[],
    operation: 'keepAlive' | 'pause' | 'capture',
    tokens?: readonly number[],
  ): Generator<Wait, readonly Uint8Array[]>;
}

export interface Cut<Group> {
  readonly captures: readonly Capture[];
  /** For each shard, the group whose capture has its newest copy. */
  readonly sources: ReadonlyMap<number, { readonly group: Group }>;
}

/**
 * With several groups, every leader first stops appending, and resumes when it has been captured.
 * No capture can then contain the effect of a write that another capture lacks. Returns undefined
 * if a group has joined meanwhile: it was not paused, and may have a newer copy of a shard.
 */
export function* captureCut<Group extends { readonly generation: string }, Wait>(
  ports: CutPorts<Group, Wait>,
  shards: number,
): Generator<Wait, Cut<Group> | undefined> {
  const groups = yield* ports.groups();
  // Wait for all leaders before pausing any, so that one election does not stall other groups.
  yield* ports.askAll(groups, 'keepAlive');
  const pauses = groups.length > 1 ? yield* ports.askAll(groups, 'pause') : [];
  const tokens = pauses.map((body) => new ByteReader(body).number());
  const captures = (yield* ports.askAll(groups, 'capture', tokens)).map(decodeCapture);
  const sources = newestCopies(
    groups.flatMap((group, at) => captures[at]?.shards.map((it) => ({ ...it, group })) ?? []),
  );
  const now = yield* ports.groups();
  const hasJoined = now.some((it) => groups.every((old) => old.generation !== it.generation));
  return hasJoined || sources.size < shards ? undefined : { captures, sources };
}
