/** The exceptions to the rules of `determinism.mjs`. */

/**
 * These modules wrap the real clocks, timers and files, so the rules do not apply inside them.
 * Instead, each name that simulated code imports from one of them needs an exception below.
 */
export const HOST_MODULES = [
  'src/runtime/support/event-loop.ts',
  'src/runtime/support/fake-timers.ts',
  'src/runtime/support/periodic.ts',
  'src/runtime/support/timers.ts',
  'src/runtime/support/user-module.ts',
];

/**
 * An exception allows only its `names`, and all other rules still apply to its `files`. For
 * example, a file that may use `Promise` may not read a clock. An unused exception is an error.
 */
export const EXCEPTIONS = [
  {
    reason: "The visualizer's page bundles the library's build for browsers.",
    names: ['getBOMEncoding'],
    files: ['src/tools/viz/page/file-text.ts'],
  },
  {
    reason: "It gives a user's Raft a global object without real clocks and timers.",
    names: ['globalThis'],
    files: ['src/tools/labs/own/module-scope.ts'],
  },
  {
    reason: 'It is the default event loop, and the simulator passes its own.',
    names: ['THREAD_LOOP'],
    files: [
      'src/services/redis/clients/client-state.ts',
      'src/services/redis/dispatch/connection.ts',
      'src/services/redis/dispatch/execution.ts',
      'src/services/redis/requests/store.ts',
      'src/store/clients/rsm-endpoint.ts',
    ],
  },
  {
    reason: 'The simulator calls the variants with callbacks, or passes its own promise class.',
    names: ['Promise'],
    files: [
      'src/runtime/host/endpoint.ts',
      'src/runtime/support/aborted.ts',
      'src/runtime/support/promises.ts',
      'src/services/redis/requests/store.ts',
      'src/store/clients/base-client.ts',
      'src/store/remote/remote-store.ts',
      'src/store/remote/server-connector.ts',
    ],
  },
  {
    reason: 'The promise logic only marks a child that a stub replaces, and never runs.',
    names: ['Promise'],
    files: ['src/services/system/logics.ts'],
  },
  {
    reason: 'The variable is set only during the synchronous call of a check.',
    names: ['module state'],
    files: ['src/services/system/child-table.ts'],
  },
  {
    reason: "The simulator's promise class extends Promise, but schedules no native callback.",
    names: ['Promise'],
    files: ['src/tools/scenarios/sim-promise.ts'],
  },
  {
    reason: 'These files convert a given time to or from a Date, and read no clock.',
    names: ['Date'],
    files: [
      'src/services/durable/instance/local-state.ts',
      'src/services/durable/record/history.ts',
      'src/runtime/history/history-step.ts',
      'src/runtime/structured/structured-reader.ts',
      'src/runtime/structured/structured-writer.ts',
    ],
  },
  {
    reason: "The decoder restores a user's Buffer only where that class exists.",
    names: ['Buffer'],
    files: ['src/runtime/structured/structured-reader.ts'],
  },
  {
    reason: 'These files use Buffer for speed if it exists, with the same results.',
    names: ['Buffer'],
    files: [
      'src/runtime/gateway/frames.ts',
      'src/services/kv/arguments.ts',
      'src/services/redis/protocol/fresh-bytes.ts',
    ],
  },
  {
    reason: 'These files look up a class or a warning function that some runtimes lack.',
    names: ['globalThis'],
    files: [
      'src/runtime/gateway/frames.ts',
      'src/runtime/support/misspelt.ts',
      'src/runtime/structured/structured-format.ts',
    ],
  },
  {
    reason: "This file wraps the clocks and the random functions that a user's code sees.",
    names: ['Date', 'Intl', 'Temporal', 'globalThis'],
    files: ['src/runtime/globals/wrappers.ts'],
  },
  {
    reason: 'It installs those wrappers, and compares `setTimeout` only to detect fake timers.',
    names: ['Date', 'globalThis', 'setTimeout'],
    files: ['src/runtime/globals/sources.ts'],
  },
  {
    reason: "A replay needs the time that the user's machine sees.",
    names: ['Date'],
    files: ['src/services/durable/xstate/origins.ts'],
  },
  {
    reason: "A user's module loads asynchronously, before any run.",
    names: ['Promise'],
    files: ['src/tools/system-sim/clock.ts'],
  },
  {
    reason: 'This file gives each simulated replica a fixed time zone.',
    names: ['Date', 'Intl', 'Temporal', 'globalThis'],
    files: ['src/tools/replicated-sim/time-zone.ts'],
  },
  {
    reason: "Only real time can stop a user's `migrate` function that never returns.",
    names: ['Script', 'createContext', 'performance', 'module state'],
    files: ['src/services/durable/xstate/timed-migrate.ts'],
  },
  {
    reason: 'It only compares classes, to recognize the built-in ones.',
    names: ['globalThis', 'Intl'],
    files: ['src/runtime/structured/built-ins.ts'],
  },
  {
    reason: 'It converts Temporal values, and never reads the clock or the local time zone.',
    names: ['Temporal'],
    files: ['src/runtime/structured/temporal.ts'],
  },
  {
    reason: 'It only prints a warning.',
    names: ['process'],
    files: ['src/services/durable/record/values.ts'],
  },
  {
    reason: 'Its counter only paces a progress callback that the simulator does not set.',
    names: ['module state'],
    files: ['src/runtime/support/long-task.ts'],
  },
  {
    reason:
      'Each variable holds a function that a thread sets once, or that a run sets and resets.',
    names: ['module state'],
    files: ['src/tools/sim/user-steps.ts', 'src/runtime/xstate/plain-action.ts'],
  },
  {
    reason: 'It is a constant.',
    names: ['TIMER_MS_MAX'],
    files: ['src/runtime/support/retry-policy.ts'],
  },
  {
    reason: 'Only the start of a real store calls `abortableStart`.',
    names: ['assertRealTimers'],
    files: ['src/runtime/support/aborted.ts'],
  },
  {
    reason: 'Only a real replica has the shared counter that shows that its thread runs.',
    names: ['Atomics', 'periodically'],
    files: ['src/store/replicas/thread/wake-ups.ts'],
  },
  {
    reason: 'On threads, drivers share these counters. A simulation passes plain arrays.',
    names: ['Atomics'],
    files: [
      'src/services/system/cluster/driver-host.ts',
      'src/services/system/links/links.ts',
      'src/services/system/links/poison-guard.ts',
    ],
  },
  {
    reason: "Only a real replica shares its rows. A simulation's arena has one thread.",
    names: ['Atomics'],
    files: ['src/services/system/storage/arena.ts'],
  },
  {
    reason: "The endpoint of a cluster's application sends at once, and schedules no flush.",
    names: ['queueMicrotask'],
    files: ['src/runtime/host/endpoint.ts'],
  },
  {
    reason: 'Only a call to one of the `peers` sets this timer, and a cluster has no peers.',
    names: ['setTimeout'],
    files: ['src/services/system/application/caller.ts'],
  },
  {
    reason: 'The public checker has a timeout. The simulator calls `verify` instead.',
    names: ['performance'],
    files: ['src/tools/checker/public.ts'],
  },
];
