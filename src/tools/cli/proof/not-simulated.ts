/**
 * The limits of the simulator: what it does not run, what it uses instead, and which tests cover
 * the real implementation.
 */

export interface NotSimulated {
  readonly what: string;
  /** The simulator's substitute. */
  readonly instead: string;
  /** The tests that cover the real implementation. */
  readonly tested: string;
}

export const NOT_SIMULATED: readonly NotSimulated[] = [
  {
    what: 'TCP sockets',
    instead:
      'a network that drops, duplicates, delays and reorders messages; the real Redis ' +
      'protocol code, on connections that break',
    tested: 'tests with real clients (`ioredis`, `redis`) and a differential test against Redis',
  },
  {
    what: 'Redis administration commands (`INFO`, `WAIT`, `CLUSTER`) and passwords',
    instead: 'nothing',
    tested: 'tests with real clients (`ioredis`, `redis`)',
  },
  {
    what: 'Lua scripts and functions, pub/sub',
    instead: 'nothing',
    tested: "Redis's own tests, and packages from npm",
  },
  {
    what: 'Adding, draining and removing servers',
    instead: 'a fixed list of servers; Raft groups change membership and shards move',
    tested: 'system tests that add and remove real servers',
  },
  {
    what: "Files and the operating system's cache",
    instead:
      'the real log and recovery code, on a simulated cache and disk with torn writes, bit rot ' +
      'and full disks',
    tested: 'system tests that kill processes, and corrupt and truncate their files',
  },
  {
    what: 'Worker threads, shared memory, `Atomics` and thread endpoints',
    instead:
      'one thread that runs the same actors a turn at a time, and an endpoint on the ' +
      'simulated network',
    tested: 'system tests on threads; some run the same scripts as the simulator',
  },
  {
    what: 'The Node.js runtime: garbage collection, the event loop, running out of memory',
    instead: 'random pauses, late timers and slow turns',
    tested: 'a soak test (`conclave bench soak`)',
  },
  {
    what: 'User code: custom state machines and MapReduce applications',
    instead: 'the built-in ones',
    tested: 'your own tests',
  },
  {
    what: 'The visualizer in a browser',
    instead: 'nothing; it only displays runs',
    tested: 'system tests in a headless browser',
  },
];
