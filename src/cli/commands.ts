/** All commands, in the order in which `--help` lists them. */
import type { CommandSpec } from './command.js';
import { admin } from './commands/admin.js';
import { bench } from './commands/bench.js';
import { cert } from './commands/cert.js';
import { charts } from './commands/charts.js';
import { check } from './commands/check.js';
import { demo } from './commands/demo.js';
import { mapreduce } from './commands/mapreduce.js';
import { proof } from './commands/proof.js';
import { replay } from './commands/replay.js';
import { serve } from './commands/serve.js';
import { sim } from './commands/sim.js';
import { viz } from './commands/viz.js';

export const COMMANDS: readonly CommandSpec[] = [
  demo,
  mapreduce,
  serve,
  admin,
  cert,
  sim,
  proof,
  replay,
  viz,
  check,
  charts,
  bench,
];
