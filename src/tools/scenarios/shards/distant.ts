/**
 * The scenario `shards-distant`: the sharded store on a network with a round trip of 20 ms. Each
 * client sends long bursts of requests within one round trip, so many of its batches are in flight
 * when a fault strikes or a shard moves.
 */
import type { Message } from '../../../../actors/client/group.js';
import type { Call, ClientHost } from '../../../../actors/client/host.js';
import { encodeMessage } from '../../../../actors/client/message.js';
import type { Session } from '../../../../actors/client/request.js';
import type { Batch } from '../../../../actors/client/shard-queue.js';
import { answerIn } from '../../../../actors/rsm/wire.js';
import { PLAIN_LINK } from '../../../runtime/router/link-settings.js';
import type { Scenario, World } from '../../sim/scenario.js';
import type { Simulation } from '../../sim/simulation.js';
import { injectedBugs } from '../injected-bugs.js';
import { interceptCalls } from '../sim-client.js';
import { drawPlan, type ShardsPlan } from './plan.js';
import { shardsScenarioWith } from './shards.js';

const MILLI = 1000;
/** A rare state needs this many messages in flight to one replica. */
const MANY = 8;
const EVENTS = ['a loss', 'reordering', 'a change of leader', 'a moving shard'] as const;
const rareState = (event: (typeof EVENTS)[number]): string => `many batches in flight: ${event}`;

const BUGS = {
  'replies-taken-in-order': {
    what: 'a client takes each reply for that of its oldest batch in flight',
    caughtBy: ['S14', 'S15', 'S16', 'S51'],
    clientHost: takeRepliesInOrder,
  },
  'batches-in-flight-acknowledged': {
    what: 'a batch acknowledges the replies to earlier batches that are still in flight',
    caughtBy: ['S51'],
    clientHost: acknowledgeEarlierBatches,
  },
};

const SHARDS = shardsScenarioWith(distantPlan);
const { bugs, caughtBy } = injectedBugs(BUGS);

export const distantShards: Scenario = {
  ...SHARDS,
  name: 'shards-distant',
  description: "The scenario 'shards' with a round trip of 20 ms, and many batches in flight.",
  network: { hopMicros: 10 * MILLI, link: PLAIN_LINK },
  hasSmallLimits: true,
  rareStates: EVENTS.map(rareState),
  bugs: { ...SHARDS.bugs, ...bugs },
  caughtBy: { ...SHARDS.caughtBy, ...caughtBy },
};

function distantPlan(world: World): ShardsPlan {
  const plan = drawPlan(world);
  const bug = Object.entries(BUGS).find(([name]) => world.hasBug(name))?.[1];
  // With few keys, the linearizability checker would face too many concurrent writes.
  const bursts = { burstsPercent: 90, burstMax: 48, burstGapMicros: MILLI / 2, keys: 40 };
  return {
    ...plan,
    clients: 2,
    // One of the groups has three replicas, so that its leader can change.
    replicated: 1,
    load: { ...plan.load, ...bursts, slots: 2, thinkMicros: 20 * MILLI },
    clientHost: (host) => countRareStates(world.sim, bug?.clientHost(host) ?? host),
  };
}

/** Returns a function that finds the list for the calls of one kind to one replica. */
function callLists(): (call: Call) => Call[] {
  const lists: Record<string, Call[]> = {};
  return ({ to, kind }) => (lists[`${kind} ${to}`] ??= []);
}

function countRareStates(sim: Simulation, host: ClientHost): ClientHost {
  const inFlightWith = callLists();
  const overtaken = new WeakSet<Call>();
  return interceptCalls(host, (call: Call & Partial<Message>) => {
    const inFlight = inFlightWith(call);
    inFlight.push(call);
    const count = (event: (typeof EVENTS)[number]): void => {
      if (inFlight.length >= MANY) sim.sometimes(rareState(event));
    };
    return {
      noReply: () => {
        count('a loss');
        inFlight.splice(inFlight.indexOf(call), 1);
        call.noReply();
      },
      answered: (from, payload) => {
        call.answered(from, payload);
        if (overtaken.has(call)) count('reordering');
        const status = answerIn(payload)?.status;
        if (status === 'lost' || status === 'notLeader') count('a change of leader');
        if (call.batches?.some(({ queue }) => queue.isBackingOff)) count('a moving shard');
        for (const earlier of inFlight.slice(0, inFlight.indexOf(call))) overtaken.add(earlier);
        inFlight.splice(inFlight.indexOf(call), 1);
      },
    };
  });
}

function takeRepliesInOrder(host: ClientHost): ClientHost {
  const inFlightWith = callLists();
  return interceptCalls(host, (call: Call & Partial<Message>) => {
    if (!call.batches?.every(({ kind }) => kind === 'once')) return {};
    const inFlight = inFlightWith(call);
    inFlight.push(call);
    return {
      answered: (from, payload) => inFlight.shift()?.answered(from, payload),
      noReply: () => inFlight.shift()?.noReply(),
    };
  });
}

function acknowledgeEarlierBatches(host: ClientHost): ClientHost {
  const acknowledging = (batch: Batch): Batch => {
    const first = Math.min(...batch.requests.map(({ sequence }) => sequence));
    return { ...batch, session: batch.session && ({ id: batch.session.id, first } as Session) };
  };
  return interceptCalls(host, ({ batches }: Call & Partial<Message>) => {
    return batches === undefined ? {} : { encode: () => encodeMessage(batches.map(acknowledging)) };
  });
}
