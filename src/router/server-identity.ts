/**
 * By what the others know a server again. A replica that has forgotten its vote, or entries that it
 * had acknowledged, must not take part any more: a server whose disk is another one, or an older
 * copy of its own, is refused until an operator says that it is to begin anew.
 */

/** What a server's disk says of it. */
export interface ServerIdentity {
  /** Drawn once, for the disk. */
  readonly id: string;
  /** How often it has started on that disk: written there before it speaks to anybody. */
  readonly life: number;
  /**
   * What each of its latest lives has drawn, this one's last. A copy counts lives as the original
   * does, and draws others.
   */
  readonly marks?: readonly string[];
  /** Known to the others only: marks of copies that have run beside this life. */
  readonly twins?: readonly string[];
}

/** Who starts more often without meeting anybody is known by its id and the count alone. */
const MARKS_MAX = 64;

/** What the disk says after one more start, which has drawn `mark`. */
export function nextLife({ id, life, marks = [] }: ServerIdentity, mark: string): ServerIdentity {
  return { id, life: life + 1, marks: [...marks, mark].slice(-MARKS_MAX) };
}

/** A copy has run beside the one that is `known`: it stays out, also when that one is gone. */
export function withTwin(known: ServerIdentity, { marks = [] }: ServerIdentity): ServerIdentity {
  const own = marks.filter((mark) => known.marks?.includes(mark) !== true);
  return { ...known, twins: [...(known.twins ?? []), ...own].slice(-MARKS_MAX) };
}

/** Why whoever says `claimed` is not the server that was `known`; undefined: it may be. */
export function whyAnother(
  known: ServerIdentity | undefined,
  claimed: ServerIdentity | undefined,
): 'disk' | 'copy' | undefined {
  if (known === undefined) return undefined;
  if (claimed?.id !== known.id) return 'disk';
  const { life, marks = [] } = claimed;
  if (life < known.life || marks.some((mark) => known.twins?.includes(mark))) return 'copy';
  const [met, its] = [known.marks?.at(-1), marks.at(known.life - life - 1)];
  return met === undefined || its === undefined || met === its ? undefined : 'copy';
}
