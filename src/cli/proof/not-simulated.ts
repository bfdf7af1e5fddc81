/**
 * What no simulated run says anything about, with what stands in its place and what tests the real
 * thing. Whoever trusts a seed must know where it ends.
 */

export interface NotSimulated {
  readonly what: string;
  /** What the simulator has there. */
  readonly instead: string;
  /** Who looks after the real thing. */
  readonly tested: string;
}

export const NOT_SIMULATED: readonly NotSimulated[] = [
  {
    what: 'Sockets: what TCP does to a connection',
    instead:
      'messages between actors on a network that loses, copies, delays and disorders; the Redis ' +
      'port itself from bytes to bytes, on connections that break',
    tested: 'tests with real clients (`ioredis`, `redis`) and a differential test against Redis',
  },
  {
    what: 'Commands of Redis for all replicas or the owner (`INFO`, `WAIT`, `CLUSTER`), passwords',
    instead: 'nothing',
    tested: 'tests with real clients (`ioredis`, `redis`)',
  },
  {
    what: 'Scripts and functions in Lua, publish and subscribe',
    instead: 'nothing',
    tested: "Redis's own tests, and packages from npm",
  },
  {
    what: 'Servers that join a store, a store that grows, servers that are drained or removed',
    instead: 'a fixed list of servers; each group of Raft changes its members, and shards move',
    tested: 'system tests with real servers that come and go (`test/founding`)',
  },
  {
    what: "Files and the operating system's cache",
    instead: 'the real log and its recovery on a disk of two layers that tears, rots and fills up',
    tested: 'system tests that kill processes, and damage and shorten their files',
  },
  {
    what: 'Worker threads, shared memory and `Atomics`; the endpoint of a thread',
    instead:
      'one thread that runs the same actors, a turn at a time; an endpoint that numbers and ' +
      "times calls on the simulator's network",
    tested: 'system tests on threads, some of them the same scripts as in the simulator',
  },
  {
    what: 'What Node.js itself does: garbage collection, the event loop, running out of memory',
    instead: 'pauses, late timers and slow turns, drawn by the seed',
    tested: 'a soak test (`conclave bench soak`)',
  },
  {
    what: 'Code that users write: state machines of their own, MapReduce applications',
    instead: "the project's own",
    tested: 'nobody but their authors',
  },
  {
    what: 'The page of the visualiser in a browser',
    instead: 'nothing: it shows simulated runs, and decides nothing',
    tested: 'system tests in a headless browser',
  },
];
