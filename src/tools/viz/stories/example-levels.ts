/** The "find the bug" levels of MapReduce and sharding. Each bug is a common mistake. */
import { EXAMPLE_JOB, exampleStore, STORE_START_MICROS } from './courses.js';
import type { Level } from './level.js';

const STORE = exampleStore(2, { checkOnlyCarts: true });

export const EXAMPLE_LEVELS: readonly Level[] = [
  {
    id: 'missing-words',
    title: 'Missing words',
    about: 'After trouble with the storage, the job succeeds, but some totals are too low.',
    setup: { ...EXAMPLE_JOB, bug: 'reads-unchecked' },
    opening: [],
    startMicros: 0,
    hint: 'A map that is done has left its files for the reduces. What if they do not last?',
    steps: [
      'Play until a map task is done.',
      'Press “delete map output”.',
      'Let the job run to its end.',
    ],
    answer: {
      file: 'src/tools/scenarios/mapreduce-tasks.ts',
      right: 'const contents = files.read(file);',
      wrong: "const contents = files.read(file) ?? '';",
      why:
        'The simulated worker’s reduce treated a missing file as empty. It must fail, so that ' +
        'the coordinator runs that map again (MapReduce §3.3).',
    },
  },
  {
    id: 'extra-words',
    title: 'Extra words',
    about: 'After some crashes, the job succeeds, but some totals are too high.',
    setup: { ...EXAMPLE_JOB, bug: 'reads-every-attempt' },
    opening: [],
    startMicros: 0,
    hint:
      'Most crashes are harmless. A worker first writes its files, and then reports them. What ' +
      'is the worst moment for it to die?',
    steps: [
      'Play, and pause when the files of a map are marked “not reported”.',
      'Click that map task, and press “kill a worker”.',
      'Let the job run to its end.',
    ],
    answer: {
      file: 'src/tools/scenarios/mapreduce-tasks.ts',
      right: 'for (const { file, attempt: lostMap } of attempt.inputs) {',
      wrong: 'for (const { file, attempt: lostMap } of files.allFor(attempt.task)) {',
      why:
        'The simulated worker’s reduce read every file, even those of an attempt that had lost. ' +
        'A task can run twice, so only the files of one attempt may count (MapReduce §3.3).',
    },
  },
  {
    id: 'vanished-item',
    title: 'A vanished item',
    about: 'The store confirms a write, but the item is not in the cart.',
    setup: { ...STORE, bug: 'J1-frozen-serves' },
    opening: [],
    startMicros: STORE_START_MICROS,
    hint:
      'Most writes to a moving shard are safe. “next stage” pauses at each stage of a move. In ' +
      'which stage is it too late for a write to reach the new owner?',
    steps: [
      'Pause the run, and press “move a shard”.',
      'Press “next stage” until the shard is frozen.',
      'Press “write”, and play.',
    ],
    answer: {
      file: 'actors/shards/shard-slot.ts',
      right: 'return this.#serves ? this.content : undefined;',
      wrong: "return this.#serves || this.#state.value === 'frozen' ? this.content : undefined;",
      why:
        'The old owner still served the shard after it had sent its last writes to the new ' +
        'owner. Your write changed only the old copy, which is about to be deleted.',
    },
  },
  {
    id: 'double-order',
    title: 'A double order',
    about: 'Now and then, a customer adds an item once and gets it twice.',
    setup: { ...STORE, bug: 'J3-replies-stay' },
    opening: [],
    startMicros: STORE_START_MICROS,
    hint:
      'A client that gets no reply sends its write again. One group recognizes such a retry. ' +
      'Can you make the retry reach another group?',
    steps: [
      'Click shard 0, press “drop replies”, and then “write”.',
      'Play until the item is in the cart, and press “move to group 2”.',
      'When the shard has moved, press “heal all”.',
    ],
    answer: {
      file: 'actors/rsm/sessions.ts',
      right: 'const replies = repliesOf(session);',
      wrong: 'const replies = [];',
      why:
        'The shard moved without the record of the writes that each client’s session had made. ' +
        'The new owner took the retry for a new write, and executed it again (Raft §8).',
    },
  },
];
