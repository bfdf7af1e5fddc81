/**
 * Checks each step of a pipeline replica. It must commit everything it can and apply each entry
 * once. A follower appends entries that continue its log and reports its last index. A leader keeps
 * the highest acknowledgement and sends each follower all entries after the point where their logs
 * agree.
 */
import type { Observation } from '../../../../actors/actor.js';
import type {
  PipelineContext,
  PipelineEffect,
  PipelineEvent,
  Progress,
} from '../../../../machines/pipeline/messages.js';

/** So many entries may be on their way to a follower. */
export const WINDOW_ENTRIES = 16_384;

interface Step {
  readonly event: PipelineEvent;
  readonly was: PipelineContext;
  readonly is: PipelineContext;
  readonly effects: readonly PipelineEffect[];
}

type Snapshot = { readonly value: string; readonly context: PipelineContext } | undefined;

export function checkPipelineStep(observation: Observation): string | undefined {
  const [before, after] = [observation.before, observation.after] as Snapshot[];
  if (before === undefined || after === undefined) return undefined;
  const { event, effects } = observation;
  const step = { event, effects, was: before.context, is: after.context } as Step;
  if (before.value === 'leader') return checkLeader(step);
  return before.value === 'follower' ? checkFollower(step) : undefined;
}

function checkCommit({ was, is, effects }: Step, known: number): string | undefined {
  const due = Math.max(was.commitIndex, known);
  const applied = effects.find((it) => it.type === 'apply');
  const isApplied =
    due === was.commitIndex
      ? applied === undefined
      : applied?.first === was.commitIndex + 1 && applied.last === due;
  return isApplied && is.commitIndex === due ? undefined : `is to commit and apply up to ${due}`;
}

function checkFollower(step: Step): string | undefined {
  const { event, was, is, effects } = step;
  if (event.type !== 'append' || event.epoch < was.epoch) {
    return was === is && effects.length === 0 ? undefined : 'heeds what is not meant for it';
  }
  const { epoch, cut, prevIndex, count } = event;
  const isCut = epoch > was.epoch && cut?.since === was.epoch;
  const follows = isCut || epoch === was.epoch;
  const kept = isCut ? Math.min(was.lastIndex, cut.index) : was.lastIndex;
  const last = follows && prevIndex === kept ? kept + count : kept;
  const answer = effects.find((it) => it.type === 'acknowledge');
  const writes = effects.filter(({ type }) => type === 'persist');
  const isRight =
    is.epoch === (follows ? epoch : was.epoch) &&
    is.lastIndex === last &&
    answer?.matchIndex === last &&
    writes.length === Number(isCut || last > kept) &&
    is.writeCount === was.writeCount + writes.length;
  if (!isRight) return `is to have, write and acknowledge ${last} entries`;
  return checkCommit(step, follows ? Math.min(event.commitIndex, prevIndex + count, last) : 0);
}

function checkLeader(step: Step): string | undefined {
  const { event, was, is, effects } = step;
  for (const [at, [id, after]] of is.followers.entries()) {
    const { matchIndex, nextIndex, cut } = known(step, id, was.followers[at]?.[1] as Progress);
    if (after.matchIndex !== matchIndex || after.cut?.index !== cut?.index) {
      return `takes ${id} to be at ${JSON.stringify(after)}`;
    }
    const last = Math.min(is.lastIndex, (cut?.index ?? matchIndex) + WINDOW_ENTRIES);
    const lacks = nextIndex <= last;
    const sent = effects.filter((it) => it.type === 'replicate').find(({ to }) => to === id);
    const isSent =
      lacks || event.type === 'heartbeat'
        ? sent?.first === nextIndex && sent.last === last
        : sent === undefined;
    if (!isSent) return `is to send ${id} what there is from ${nextIndex} on`;
    if (after.nextIndex !== Math.max(nextIndex, last + 1)) return `forgets what ${id} was sent`;
  }
  const held = is.followers.map(([, it]) => it.matchIndex).sort((a, b) => b - a);
  return checkCommit(step, Math.min(is.durableIndex, held[(held.length - 1) >> 1] as number));
}

/** What the leader knows of a follower after the event, before it sends anything. */
function known({ event, was }: Step, id: string, before: Progress): Progress {
  if (event.type === 'heartbeat') {
    return { ...before, nextIndex: (before.cut?.index ?? before.matchIndex) + 1 };
  }
  if (event.type !== 'appendResult' || event.from !== id) return before;
  if (event.epoch === was.epoch) {
    const matchIndex = Math.max(before.matchIndex, event.matchIndex);
    return { matchIndex, nextIndex: Math.max(before.nextIndex, matchIndex + 1), cut: null };
  }
  if (before.matchIndex > 0) return before;
  const index = was.bases.find(([epoch]) => epoch > event.epoch)?.[1] ?? 0;
  const cut = { since: event.epoch, index };
  return { matchIndex: 0, nextIndex: Math.min(index, event.matchIndex) + 1, cut };
}
