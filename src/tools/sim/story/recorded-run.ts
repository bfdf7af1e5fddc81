/** Records a run with its actors' states, for a visualizer that cannot run the scenario itself. */

import type { AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import type { Observation } from '../../../../actors/actor.js';
import type { Address } from '../../../../actors/ports.js';
import { plainCopy } from '../../../runtime/trace/plain-copy.js';
import { readableCopy } from '../../../runtime/trace/readable-copy.js';
import { MemoryRecorder, type Recorder, TRACE_VERSIONS } from '../../../runtime/trace/record.js';
import { NO_MEMBERS, withChart } from '../../../runtime/trace/samples.js';
import type { Trace } from '../../../runtime/trace/trace-file.js';
import { FAMILY_TAG } from '../../../services/system/families/partition.js';
import { detailsOf } from '../../../services/system/step-details.js';
import { PreparedRun, type ResolvedOptions } from '../prepared-run.js';
import type { Simulation } from '../simulation.js';

/** A longer run keeps only its last events. */
const EVENTS_MAX = 50_000;
/** A larger payload keeps only its start, because a line of a trace has a limit. */
const PAYLOAD_BYTES_MAX = 4_096;

/** The trace has the format of worker threads, which the visualizer shows without a rerun. */
export function recordRun(options: ResolvedOptions): Trace {
  const recorder = new MemoryRecorder(EVENTS_MAX);
  const recordsMachines =
    typeof options.scenario === 'object' && 'recordsMachines' in options.scenario;
  const reliableNames: ReadonlySet<Address> | undefined = Object(options.scenario).reliableNames;
  const machines = new Map<Address, AnyStateMachine>();
  /** The payload of the message whose `send` event comes next. */
  let payload: string | undefined;
  /** The step whose `transition` event comes next. */
  let step: Observation | undefined;
  const record: Recorder['record'] = (at, actor, body) => {
    const details = body.type === 'transition' && step && detailsOf(step);
    const more = body.type === 'send' ? payload && { payload } : details;
    recorder.record(at, actor, { ...body, ...more });
  };
  const watch = (sim: Simulation): void => {
    const { kernel } = sim;
    if (recordsMachines) {
      sim.watchSends((envelope) => {
        payload = envelope.payload.subarray(0, PAYLOAD_BYTES_MAX).toBase64();
      });
    }
    const say = (actor: string, text: string): void => sim.mark(`${actor} ${text}`.trim());
    kernel.choices.watcher = ({ actor, text }) => {
      if (text === '') return;
      if (recordsMachines) record(sim.now, actor, { type: 'fault', fault: text });
      else say(actor, text);
    };
    kernel.narrator = {
      say,
      afterEvent: () => {},
      step: (address, observation) => {
        step = observation;
        const snapshot = observation.after as AnyMachineSnapshot;
        const { value, machine } = snapshot;
        // The address of a member starts with the name of its family.
        const [actor = ''] = address.split('#');
        if (!sim.actorNames().includes(actor)) return;
        if (recordsMachines) machines.set(actor, machine);
        const context = (recordsMachines ? readableCopy : plainCopy)(snapshot.context) ?? null;
        const isFamily = recordsMachines && snapshot.hasTag(FAMILY_TAG);
        const marks = { type: 'system', isReliable: reliableNames?.has(actor) };
        const shown = recordsMachines && {
          shown: { ...marks, ...(isFamily && { members: NO_MEMBERS }) },
        };
        const { incarnation } = sim.actor(actor);
        const state = { value, context, machine: machine.id, ...shown };
        kernel.record(address, { type: 'state', incarnation, ...state });
      },
    };
  };
  const prepared = new PreparedRun({ ...options, recorder: { record }, isOpen: false, watch });
  prepared.runToViolation();
  const header = prepared.header(undefined);
  const marked = {
    ...header.options,
    ...(recordsMachines && { systemActors: [...machines.keys()] }),
  };
  // Each actor's first sample that is kept has its chart.
  const events = recorder.events().map((event) => {
    const machine = machines.get(event.actor);
    if (event.type !== 'state' || machine === undefined) return event;
    machines.delete(event.actor);
    return { ...event, ...withChart(event, machine) };
  });
  return {
    header: { ...header, options: marked, host: 'threads', version: TRACE_VERSIONS.threads },
    events,
  };
}
