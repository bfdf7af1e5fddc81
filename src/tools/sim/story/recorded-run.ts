/** Records a run with its actors' states, for a visualizer that cannot run the scenario itself. */

import type { AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import { plainCopy } from '../../../runtime/trace/plain-copy.js';
import { MemoryRecorder, type Recorder, TRACE_VERSIONS } from '../../../runtime/trace/record.js';
import { withChart } from '../../../runtime/trace/samples.js';
import type { Trace } from '../../../runtime/trace/trace-file.js';
import { PreparedRun, type RunOptions } from '../prepared-run.js';
import type { Simulation } from '../simulation.js';

/** A longer run keeps only its last events. */
const EVENTS_MAX = 50_000;
/** A larger payload keeps only its start, because a line of a trace has a limit. */
const PAYLOAD_BYTES_MAX = 4_096;

/** The trace has the format of worker threads, which the visualizer shows without a rerun. */
export function recordRun(options: RunOptions): Trace {
  const recorder = new MemoryRecorder(EVENTS_MAX);
  const recordsMachines =
    typeof options.scenario === 'object' && 'recordsMachines' in options.scenario;
  const machines = new Map<Address, AnyStateMachine>();
  /** The payload of the message whose `send` event comes next. */
  let payload: string | undefined;
  const record: Recorder['record'] = (at, actor, body) => {
    recorder.record(at, actor, body.type === 'send' && payload ? { ...body, payload } : body);
  };
  const watch = (sim: Simulation): void => {
    const { kernel } = sim;
    if (recordsMachines) {
      sim.watchSends((envelope) => {
        payload = btoa(String.fromCharCode(...envelope.payload.subarray(0, PAYLOAD_BYTES_MAX)));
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
      step: (actor, { after }) => {
        // The trace has no place for the members of a family.
        if (!sim.actorNames().includes(actor)) return;
        const { value, context, machine } = after as AnyMachineSnapshot;
        if (recordsMachines) machines.set(actor, machine);
        const { incarnation } = sim.actor(actor);
        const state = { value, context: plainCopy(context) ?? null, machine: machine.id };
        kernel.record(actor, { type: 'state', incarnation, ...state });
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
