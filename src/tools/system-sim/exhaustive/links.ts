/**
 * The kinds of links. A link holds the messages that are in flight from one actor to another, and
 * its kind decides which of them can arrive next. `state.ts` explains why a loss is not a move.
 */
import type { Model } from './attempt.js';
import type { LinkRules } from './fault-rules.js';

/** Equal messages on one link are one object. */
export interface Message {
  readonly kind: 'message';
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly link: LinkRules;
  readonly linkKind: LinkKind;
  readonly payload: Uint8Array;
  /** False if the message must not create its member. */
  readonly mayCreate: boolean;
  /** See `Creation.input`. */
  readonly input?: unknown;
}

type Messages = readonly Message[];

export interface LinkKind {
  /** Whether a delivery always leaves a copy of its message in flight. */
  readonly keepsDelivered: boolean;
  /** Returns the same list if the new message would allow no new run. */
  send(inFlight: Messages, message: Message): Messages;
  /** Lists each message that can arrive next, by its position, with the messages that it loses. */
  arrivals(inFlight: Messages): { readonly at: number; readonly lost: number }[];
}

/** A reliable link, or one without `loss` and `reorder`. Only the oldest message can arrive. */
const QUEUE: LinkKind = {
  keepsDelivered: false,
  send: (inFlight, message) => [...inFlight, message],
  arrivals: () => [{ at: 0, lost: 0 }],
};

/** With `loss`, but without `reorder`. Any message can arrive, and the older ones are then lost. */
const LOSSY_QUEUE: LinkKind = {
  ...QUEUE,
  arrivals: (inFlight) => inFlight.map((_, at) => ({ at, lost: at })),
};

/**
 * A lossy queue with unlimited duplicates. A delivered message stays, because the next delivery can
 * lose it. Two equal neighbors can do nothing that the duplicates of one cannot.
 */
const DUPLICATING_QUEUE: LinkKind = {
  ...LOSSY_QUEUE,
  keepsDelivered: true,
  send: (inFlight, message) => (inFlight.at(-1) === message ? inFlight : [...inFlight, message]),
};

/** With `reorder`. Any message can arrive. The list is sorted, so its order adds no states. */
const MULTISET: LinkKind = {
  keepsDelivered: false,
  send: (inFlight, message) => [...inFlight, message].sort((a, b) => a.id - b.id),
  arrivals: (inFlight) => {
    return inFlight.flatMap((message, at) => (inFlight[at - 1] === message ? [] : { at, lost: 0 }));
  },
};

/**
 * With `reorder` and unlimited duplicates, as by default. A message that was sent once can arrive
 * any number of times, so it stays for ever, and a second copy adds nothing.
 */
export const SET: LinkKind = {
  ...MULTISET,
  keepsDelivered: true,
  send: (inFlight, it) => (inFlight.includes(it) ? inFlight : MULTISET.send(inFlight, it)),
};

/** On a link that does not keep its delivered messages, a duplicate is a move of its own. */
export function linkKindOf({ reorders, loses, duplicates }: LinkRules, model: Model): LinkKind {
  const hasUnlimitedDuplicates = duplicates && !model.countsDuplicates;
  if (reorders) return hasUnlimitedDuplicates ? SET : MULTISET;
  if (loses) return hasUnlimitedDuplicates ? DUPLICATING_QUEUE : LOSSY_QUEUE;
  return QUEUE;
}

/** An inbox lists the messages of all links to one actor, sorted by sender. */
export function withMessage(inbox: Messages, message: Message): Messages {
  const start = inbox.findLastIndex(({ from }) => from < message.from) + 1;
  const before = inbox.filter(({ from }) => from === message.from);
  const after = message.linkKind.send(before, message);
  return after === before ? inbox : inbox.toSpliced(start, before.length, ...after);
}

const NO_SENDERS: readonly number[] = [];

/** Returns the senders whose reliable queues in an inbox hold two equal messages. */
export function repeatingSendersIn(inbox: Messages): readonly number[] {
  const repeated = inbox.filter((it, at) => it.link.isReliable && inbox.indexOf(it) < at);
  return repeated.length === 0 ? NO_SENDERS : repeated.map(({ from }) => from);
}

export interface Arrival {
  readonly message: Message;
  /** The inbox after the arrival, without the message, or with a copy that can arrive again. */
  readonly without: Messages;
  readonly withCopy: Messages;
}

/** Yields each message of an inbox that can arrive next. */
export function* arrivalsIn(inbox: Messages): Generator<Arrival> {
  for (const [start, { from, linkKind }] of inbox.entries()) {
    if (inbox[start - 1]?.from === from) continue;
    for (const { at, lost } of linkKind.arrivals(inbox.filter((it) => it.from === from))) {
      const oldest = start + at - lost;
      yield {
        message: inbox[start + at] as Message,
        without: inbox.toSpliced(oldest, lost + 1),
        withCopy: lost === 0 ? inbox : inbox.toSpliced(oldest, lost),
      };
    }
  }
}
