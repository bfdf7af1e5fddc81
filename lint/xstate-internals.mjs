/**
 * Part of `npm run check`: keeps the use of XState's private members from spreading. Any release of
 * XState may change them, so other files must go through `src/runtime/xstate/`.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** Remove a file when it no longer needs the exception. Do not add one. */
const ALLOWED = `
machines/steady-step.ts
src/runtime/trace/taken.ts
src/runtime/xstate/internals.ts
src/runtime/xstate/snapshots.ts
src/services/durable/record/values.ts
src/services/durable/xstate/actor-tree.ts
src/services/durable/xstate/adapter.ts
src/services/durable/xstate/deferred.ts
src/services/durable/xstate/delays.ts
src/services/durable/xstate/future-states.ts
src/services/durable/xstate/held-snapshots.ts
src/services/durable/xstate/isolated-system.ts
src/services/durable/xstate/jobs.ts
src/services/durable/xstate/kept-events.ts
src/services/durable/xstate/later-deploys.ts
src/services/durable/xstate/observers.ts
src/services/durable/xstate/origins.ts
src/services/durable/xstate/probe.ts
src/services/durable/xstate/record.ts
src/services/durable/xstate/stored-delays.ts
src/services/durable/xstate/upgrade.ts
src/services/system/stepping/fast-path.ts
src/services/system/stepping/machine-overrides.ts
src/services/system/stepping/state-plans.ts
src/services/system/stepping/stepper.ts
src/services/system/supported.ts
src/services/system/threads/thread-invokes.ts
src/tools/labs/own/own-server.ts
src/tools/system-sim/coverage.ts
src/tools/system-sim/words.ts
src/tools/viz/model/step-moves.ts
src/tools/viz/play/arrows.ts
src/tools/viz/play/assumptions.ts
src/tools/viz/play/machine-watch.ts
src/tools/viz/play/offers.ts
src/tools/viz/play/run.ts
src/tools/viz/play/without-effects.ts
`
  .trim()
  .split('\n');

/** Matches a member that starts with an underscore, also in a pattern, and two internal ones. */
const PRIVATE =
  /\._[a-z]\w*|(?<=[{,'"]\s*)_(nodes|parent|snapshot|transitions|actorScope|send)\b|\b(idMap|getTransitionData)\b/;

const problems = [];
for (const folder of ['machines', 'actors', 'src'].filter(existsSync)) {
  for (const entry of readdirSync(folder, { recursive: true })) {
    const file = `${folder}/${entry.replaceAll('\\', '/')}`;
    if (!file.endsWith('.ts')) continue;
    const [member] = PRIVATE.exec(readFileSync(file, 'utf8')) ?? [];
    if (member !== undefined && !ALLOWED.includes(file)) {
      const advice = 'use or add a function in src/runtime/xstate/internals.ts';
      problems.push(`${file}: '${member}' is private to XState; ${advice}`);
    } else if (member === undefined && ALLOWED.includes(file)) {
      problems.push(`lint/xstate-internals.mjs: remove the unused exception for ${file}`);
    }
  }
}
for (const problem of problems) console.error(problem);
process.exitCode = problems.length > 0 ? 1 : 0;
