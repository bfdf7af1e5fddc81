/** How the story of a failure describes a user's system. */
import type { AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import { copyData } from '../../../actors/copy-data.js';
import type { Address, Envelope } from '../../../actors/ports.js';
import type { SystemFamily } from '../../services/system/define.js';
import { FAMILY_TAG } from '../../services/system/families/partition.js';
import { CREATION } from '../../services/system/instance.js';
import { APPLICATION, isReplyAddress } from '../../services/system/messaging/addresses.js';
import { reliableNamesOf } from '../../services/system/messaging/link-kind.js';
import { senderIfAny } from '../../services/system/messaging/peers.js';
import type { Effect } from '../../services/system/stepping/stepper.js';
import type { Simulation } from '../sim/simulation.js';
import { WEIGHT } from '../sim/story/diagram.js';
import type { StoryStyle } from '../sim/story/story.js';
import { copyOfTree } from './child-copies.js';
import { actorOf, endsOf } from './families.js';
import { flowOf } from './flow.js';
import { selectRows } from './influence.js';
import type { SystemRun } from './system-run.js';
import { messageText, statePhrase, stateText, stepText } from './words.js';

/** Each snapshot with its contexts as they were at the end of its step. */
const copies = new WeakMap<object, AnyMachineSnapshot>();

export const SYSTEM_STORY: StoryStyle = {
  contextRows: 0,
  isTerse: true,
  columnsChars: 42,
  describer: {
    legend: () => [],
    symbolOf: () => '*',
    senderOf: (event) => columnOf(senderIfAny(event)),
    actorOf,
    callers: [APPLICATION],
    stateText: (state) => (isFamily(state) ? '' : statePhrase(state as AnyMachineSnapshot)),
    statePhrase: (state) => statePhrase(state as AnyMachineSnapshot),
    faultText: (text) => text,
    describe: (given, delay) => {
      const step = withEarlierContext(given);
      // A restart is the end of a fault.
      const isRestart = step.before === undefined && step.now > 0 && step.event !== CREATION;
      const weight = isRestart ? WEIGHT.fault : WEIGHT.major;
      if (isFamily(step.after)) {
        return { text: isRestart ? 'restarts' : 'starts', weight, isIdle: !isRestart };
      }
      return { text: stepText(step, delay), weight, flow: flowOf(step, { isLate: delay !== '' }) };
    },
  },
  select: selectRows,
};

/** Each request has an address of its own, but all share the application's column. */
function columnOf(sender: Address | undefined): Address | undefined {
  return sender !== undefined && isReplyAddress(sender) ? APPLICATION : sender;
}

/** An action may change the context in place, which also changes the snapshot before the step. */
function withEarlierContext(step: Observation): Observation {
  const before = step.before as AnyMachineSnapshot | undefined;
  const after = step.after as AnyMachineSnapshot;
  const earlier = before && (copies.get(before) ?? before);
  copies.set(after, copyOfTree(after, copyData));
  return { ...step, before: earlier };
}

/** A family has no state of its own. The steps of its members have rows under their addresses. */
function isFamily(state: unknown): boolean {
  return (state as AnyMachineSnapshot).hasTag(FAMILY_TAG);
}

/** Adds a row and returns true if a partition stops the message. */
function narrateCut(sim: Simulation, envelope: Envelope): boolean {
  if (sim.network.isUp(envelope.from, envelope.to)) return false;
  const { from, to } = endsOf(envelope);
  sim.narrate(
    '',
    `the network partition drops ${messageText(envelope.payload)} from ${from} to ${to}`,
  );
  return true;
}

/** Adds a row for an arriving message that causes no step. The queue narrates a reliable one. */
export function narrateArrival(sim: Simulation, envelope: Envelope): void {
  const { narrator } = sim.kernel;
  if (narrator === undefined || sim.isReliable(envelope) || narrateCut(sim, envelope)) return;
  const status = sim.state<AnyMachineSnapshot>(envelope.to)?.status;
  if (status === 'active') return;
  const { from, to } = endsOf(envelope);
  const reason = status === undefined ? 'is down, and misses' : 'is in a final state, and ignores';
  narrator.say(to, `${reason} ${messageText(envelope.payload)} from ${from}`, columnOf(from));
}

/**
 * A step's row lists its changes and messages, which a fault may then undo. This adds rows that say
 * so. It returns a function that must see each step of the actor, or of the family's members.
 * `isReplaced` says whether a deploy has ended the actor's module.
 */
export function narrateLosses(
  { sim, system }: SystemRun,
  name: Address,
  { persist, expireAfterMs }: SystemFamily,
  isReplaced: () => boolean,
): (instance: Address, step: Observation) => void {
  if (sim.kernel.narrator === undefined) return () => {};
  const reliable = reliableNamesOf(system);
  const isReliable = (to: Address): boolean => reliable.has(name) && reliable.has(actorOf(to));
  /** The messages on lossy links that have yet to leave. */
  const unsent: string[] = [];
  const textOf = ({ payload, to }: Pick<Envelope, 'payload' | 'to'>): string =>
    `${messageText(payload)} to ${to}`;
  const lastStates = new Map<Address, string>();
  /** The members that have finished, and that `expireAfterMs` may have removed since. */
  const expiring = new Set<Address>();
  sim.watchSends((envelope) => {
    if (envelope.from !== name || isReplaced() || isReliable(envelope.to)) return;
    if (unsent[0] === textOf({ ...envelope, ...endsOf(envelope) })) unsent.shift();
    if (envelope.to !== APPLICATION) narrateCut(sim, envelope);
  });
  // An invariant runs after each event. This one never fails.
  sim.invariant('losses', (): undefined => {
    if (unsent.length === 0 || (sim.actor(name).isAlive && !isReplaced())) return;
    sim.narrate(name, `crashed before it could send ${unsent.splice(0).join(', ')}`);
  });
  return (instance, { before, event, after, effects }) => {
    if (expiring.delete(instance) && event === CREATION) lastStates.delete(instance);
    if (expireAfterMs !== undefined && Object(after).status === 'done') expiring.add(instance);
    const state = stateText(after as AnyMachineSnapshot);
    if (persist && before === undefined && state !== (lastStates.get(instance) ?? state)) {
      sim.narrate(instance, 'had crashed before its last step was on disk');
    }
    lastStates.set(instance, state);
    for (const effect of effects as Effect[]) {
      if (effect.type === 'send' && !isReliable(effect.to)) unsent.push(textOf(effect));
    }
  };
}
