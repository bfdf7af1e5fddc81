/** S43: an operator gets correct replies, and each rejection has a valid, accurate reason. */
import type { Membership } from '../../../../../../machines/raft/configuration.js';
import type { EventOf } from '../../../../../../machines/raft/messages.js';
import { isSameData } from './same-data.js';
import { type CheckedStep, configurationOf } from './step.js';

export const MEMBERS_MAX = 31;

type Request = EventOf<'transferRequested' | 'changeRequested'>;

export function checkRequest(step: CheckedStep, event: Request): string | undefined {
  const outcome = step.effects.find((it) => it.type === 'answerAdmin')?.outcome;
  const due = refusalOf(step, event);
  if (outcome?.ok !== false) {
    return due === undefined ? checkTaken(step) : `S43: ${event.type} is not refused as ${due}`;
  }
  const isRight = outcome.error === due && outcome.leader === step.was.leaderId;
  return isRight ? undefined : `S43: ${event.type} is refused as ${outcome.error}, not ${due}`;
}

/** A change that begins has as long as the options say. */
function checkTaken({ was, is, now }: CheckedStep): string | undefined {
  const change = is.leader?.change;
  if (change == null || change === was.leader?.change) return undefined;
  const micros = change.deadline - now;
  return micros === is.options.catchUpMicros ? undefined : `S43: a change is given ${micros} µs`;
}

function refusalOf({ was }: CheckedStep, event: Request): string | undefined {
  const { leader, id } = was;
  if (leader === null) return 'notLeader';
  if (event.type === 'changeRequested') {
    if (!isPossible(event.membership)) return 'invalid';
    return leader.change === null ? undefined : 'busy';
  }
  if (leader.transfer !== null) return 'busy';
  return [id, ...configurationOf(was).voters].includes(event.target) ? undefined : 'invalid';
}

function isPossible({ voters, learners }: Membership): boolean {
  const { size } = new Set([...voters, ...learners]);
  return voters.length > 0 && size <= MEMBERS_MAX && size === voters.length + learners.length;
}

/** At a heartbeat a change is given up if its time is over, unless it is joint already. */
export function checkDeadline({ was, is, now, effects }: CheckedStep): string | undefined {
  const change = was.leader?.change;
  if (change == null || is.leader === null) return undefined;
  const isOver = now >= change.deadline && configurationOf(was).outgoing.length === 0;
  const isGivenUp = effects.some((it) => {
    return it.type === 'answerAdmin' && it.waiter === change.waiter && !it.outcome.ok;
  });
  return isOver === isGivenUp ? undefined : `S43: a change has until ${change.deadline}, at ${now}`;
}

export function checkStatus({ is, role, effects }: CheckedStep): string | undefined {
  const { id, currentTerm, leaderId: leader, commitIndex } = is;
  const { firstIndex, lastIndex, snapshot } = is.log;
  const status = effects.find((it) => it.type === 'answerStatus')?.status;
  // The scenario `raft-old-disk` checks the effects of these two fields.
  const { lastTerm: _, isOutdated: __, ...told } = { ...status };
  const snapshotIndex = is.unsyncedSnapshots[0]?.previousIndex ?? snapshot.index;
  const log = { firstIndex, lastIndex, commitIndex, snapshotIndex };
  const office = { id, currentTerm, leader, isLeader: role === 'leader' };
  const isTrue = isSameData(told, { ...office, ...log, configuration: configurationOf(is) });
  return isTrue ? undefined : `S43: its status is not ${JSON.stringify(told)}`;
}
