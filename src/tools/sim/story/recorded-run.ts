/** Records a run with its actors' states, for a visualizer that cannot run the scenario itself. */
import { plainCopy } from '../../../runtime/trace/plain-copy.js';
import { MemoryRecorder, type StateValue, TRACE_VERSIONS } from '../../../runtime/trace/record.js';
import type { Trace } from '../../../runtime/trace/trace-file.js';
import { PreparedRun, type RunOptions } from '../prepared-run.js';
import type { Simulation } from '../simulation.js';

/** A longer run keeps only its last events. */
const EVENTS_MAX = 50_000;

/** The trace has the format of worker threads, which the visualizer shows without a rerun. */
export function recordRun(options: RunOptions): Trace {
  const recorder = new MemoryRecorder(EVENTS_MAX);
  const watch = (sim: Simulation): void => {
    const { kernel } = sim;
    const say = (actor: string, text: string): void => sim.mark(`${actor} ${text}`.trim());
    kernel.choices.watcher = ({ actor, text }) => text !== '' && say(actor, text);
    kernel.narrator = {
      say,
      afterEvent: () => {},
      step: (actor, { after }) => {
        const { value, context, machine } = after as {
          value: StateValue;
          context: unknown;
          machine: { id: string };
        };
        const { incarnation } = sim.actor(actor);
        const state = { value, context: plainCopy(context), machine: machine.id };
        kernel.record(actor, { type: 'state', incarnation, ...state });
      },
    };
  };
  const prepared = new PreparedRun({ ...options, recorder, isOpen: false, watch });
  prepared.runToViolation();
  const header = prepared.header(undefined);
  return {
    header: { ...header, host: 'threads', version: TRACE_VERSIONS.threads },
    events: recorder.events(),
  };
}
