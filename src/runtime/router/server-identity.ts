/**
 * How servers recognize each other after a restart. A replica that has forgotten its vote or
 * acknowledged entries must not rejoin its group. A server with a different disk, or with an older
 * copy of its own, is therefore refused until an operator replaces it.
 */

/** The identity that a server stores on its disk. */
export interface ServerIdentity {
  /** A random id, generated once per disk. */
  readonly id: string;
  /** The incarnation: the number of starts on this disk. Persisted before the server connects. */
  readonly life: number;
  /**
   * A random value (a mark) for each recent incarnation, newest last. A copy of the disk produces
   * the same incarnation numbers as the original, but different marks.
   */
  readonly marks?: readonly string[];
  /** Stored only by peers: the marks of copies that ran at the same time as this incarnation. */
  readonly twins?: readonly string[];
}

/** After more restarts than this without contact, only the id and the incarnation are checked. */
const MARKS_MAX = 64;

/** Validates an identity that a peer has sent. */
export function isServerIdentity(value: unknown): value is ServerIdentity {
  const { id, life, marks = [], twins = [] } = (value ?? {}) as Partial<ServerIdentity>;
  const hasLists = Array.isArray(marks) && Array.isArray(twins);
  return typeof id === 'string' && id !== '' && Number.isSafeInteger(life) && hasLists;
}

/** Returns the identity after one more start, with the new random `mark`. */
export function nextIncarnation(
  { id, life, marks = [] }: ServerIdentity,
  mark: string,
): ServerIdentity {
  return { id, life: life + 1, marks: [...marks, mark].slice(-MARKS_MAX) };
}

/** Records a copy that ran alongside `known`, so that it is refused even after `known` stops. */
export function withTwin(known: ServerIdentity, { marks = [] }: ServerIdentity): ServerIdentity {
  const own = marks.filter((mark) => known.marks?.includes(mark) !== true);
  return { ...known, twins: [...(known.twins ?? []), ...own].slice(-MARKS_MAX) };
}

/**
 * Compares a claimed identity with the known one. Returns `disk` for a different disk, `copy` for
 * an older or diverged copy, and undefined if it may be the same server.
 */
export function identityMismatch(
  known: ServerIdentity | undefined,
  claimed: ServerIdentity | undefined,
): 'disk' | 'copy' | undefined {
  if (known === undefined) return undefined;
  if (claimed?.id !== known.id) return 'disk';
  const { life, marks = [] } = claimed;
  if (life < known.life || marks.some((mark) => known.twins?.includes(mark))) return 'copy';
  const [knownMark, claimedMark] = [known.marks?.at(-1), marks.at(known.life - life - 1)];
  return knownMark === undefined || claimedMark === undefined || knownMark === claimedMark
    ? undefined
    : 'copy';
}
