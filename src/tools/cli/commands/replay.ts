/** `conclave replay`: reruns a recorded simulator trace. */
import type { CommandHelp } from '../command.js';

export const replay = {
  name: 'replay',
  summary: 'rerun a recorded simulator trace and compare the events',
  usage: '<file>',
  operands: { '<file>': 'a trace file written by sim --trace' },
  options: {},
  notes: [
    'The exit code is 0 if the events are identical and all invariants hold. It is 1 if the ' +
      'run violates an invariant, or if an event differs, which usually means that another ' +
      'version of Conclave recorded the trace.',
  ],
  examples: [{ line: 'replay run.jsonl', does: 'check that a run still reproduces' }],
} satisfies CommandHelp;
