/** Finds the statechart that an actor runs, in a simulation, a live system or a trace file. */
import type { AnyStateMachine } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { CHARTS } from '../../../../machines/charts.js';
import { chartModel } from '../../../runtime/chart-model/extract.js';
import { isOwnSnapshot } from '../../labs/own/own-state.js';
import type { ChartSource } from './chart-events.js';
import { isJobActor, isReplicaOfStore } from './groups.js';
import { isRaftValue } from './raft-node.js';
import { type Moment, peersOf } from './reach.js';
import type { Recording } from './recording.js';
import { isCoordinator, isWorker } from './tasks.js';

const BUILT_IN: ReadonlyMap<string, ChartSource> = new Map(
  CHARTS.map(({ machine: { id } }) => [id, { id, text: undefined }]),
);
const simulated = new WeakMap<object, ChartSource>();

export function builtInChart(id: string): ChartSource | undefined {
  return BUILT_IN.get(id);
}

/** Returns undefined if the actor has not started, or if its trace has no chart for it. */
export function chartOfActor(
  { recording, position }: Moment,
  actor: Address,
): ChartSource | undefined {
  const recorded = recording.chartOf(actor);
  if (recorded !== undefined || !recording.describer.protocolOf(actor)) return recorded;
  const { snapshot, remains, value } = recording.stateOf(actor, position);
  const { machine } = (snapshot ?? remains ?? {}) as { machine?: Partial<AnyStateMachine> };
  // A user's Raft may have the same id as a built-in chart.
  if (isOwnSnapshot(snapshot ?? remains)) return machine && chartOfMachine(machine);
  if (machine !== undefined) return builtInChart(machine.id ?? '') ?? chartOfMachine(machine);
  // A node that was already down when the recording began has reported no chart, unlike its peers.
  const peers = isJobActor(actor) ? [] : peersOf({ recording, position }, actor);
  const peer = peers.find((it) => recording.chartOf(it));
  if (peer !== undefined) return recording.chartOf(peer);
  if (isRaftValue(value) || isReplicaOfStore(actor)) return builtInChart('raft');
  if (isWorker(actor)) return builtInChart('mr-worker');
  return isCoordinator(actor) ? builtInChart('job') : undefined;
}

/** Groups the actors of a user's system by their chart. Machine ids need not be unique. */
export function actorsByChart(recording: Recording): Address[][] {
  const groups = new Map<ChartSource | undefined, Address[]>();
  for (const name of recording.actors)
    getOrAdd(groups, recording.chartOf(name), () => []).push(name);
  return [...groups.values()];
}

/** The actors that run the same chart have the same colour. */
export function chartColourOf(recording: Recording, actor: Address): number {
  return actorsByChart(recording).findIndex((names) => names.includes(actor)) + 1;
}

/** Only a simulated actor's snapshot has the whole machine. A sample has just its id. */
function chartOfMachine(machine: Partial<AnyStateMachine>): ChartSource | undefined {
  const { id = '', config } = machine;
  if (config === undefined) return undefined;
  return getOrAdd(simulated, config, () => {
    return { id, text: JSON.stringify(chartModel(machine as AnyStateMachine)) };
  });
}
