/** The lesson and the stories about the example job, which counts the words of three sentences. */
import type { JobPicture, KeyValues, TaskPicture } from '../../sim/pictures.js';
import { shortName } from '../model/groups.js';
import { type Claim, counts, down } from './claims.js';
import { EXAMPLE_JOB } from './courses.js';
import { kill, MILLI, restart } from './phrases.js';
import type { Story } from './story.js';

const [W1, W2, W3] = ['mr-worker-1', 'mr-worker-2', 'mr-worker-3'];

function aboutJob(text: string, check: (job: JobPicture) => boolean): Claim {
  const holds: Claim['holds'] = ({ recording, position }) => {
    const picture = recording.pictureAt(position);
    return picture?.type === 'job' && check(picture);
  };
  return { text, holds };
}

function aboutTask(name: string, text: string, check: (task: TaskPicture) => boolean): Claim {
  return aboutJob(text, ({ maps, reduces }) => {
    return [...maps, ...reduces].some((task) => task.name === name && check(task));
  });
}

const VERBS = { live: 'runs', won: 'has finished', lost: 'has lost' } as const;

function attempt(worker: string, status: keyof typeof VERBS, task: string): Claim {
  return aboutTask(task, `${shortName(worker)} ${VERBS[status]} ${task}`, ({ attempts }) => {
    return attempts.some((it) => it.worker === worker && it.status === status);
  });
}

function copies(task: string, count: number, text: string): Claim {
  return aboutTask(task, text, ({ attempts }) => {
    return attempts.filter(({ files }) => files.length > 0).length === count;
  });
}

function receives(task: string, word: string, count: number): Claim {
  const text = `${task} receives ${word}: ${new Array(count).fill(1).join(', ')}`;
  return aboutTask(task, text, ({ received }) => {
    return received.filter(([key]) => key === word).length === count;
  });
}

function attemptsOf(task: string, count: number, text: string): Claim {
  return aboutTask(task, text, ({ attempts }) => attempts.length === count);
}

const isDown = (worker: string): Claim => ({
  ...down(worker),
  text: `${shortName(worker)} is down`,
});

const RIGHT_TOTALS = aboutJob('the totals equal those of a single machine', (job) => {
  const outputs = job.reduces.map(({ attempts }): KeyValues | undefined => {
    return attempts.find(({ status }) => status === 'won')?.files[0];
  });
  return JSON.stringify(outputs) === JSON.stringify(job.expected);
});

export const mapReduceLesson: Story = {
  id: 'mapreduce-basics',
  title: 'MapReduce for beginners',
  source: 'MapReduce §2, §3',
  about: 'Three machines count words together, and two of them crash. No knowledge is needed.',
  setup: EXAMPLE_JOB,
  isLesson: true,
  speed: 1,
  parts: [
    {
      say:
        'Suppose that you must count how often each word occurs in more text than one machine ' +
        'can read. MapReduce divides such a job among many machines. Here the input is tiny: ' +
        'three files, with one sentence each.',
      forMicros: 10 * MILLI,
      claims: [aboutJob('the job has three input files', ({ maps }) => maps.length === 3)],
    },
    {
      say:
        'Each file becomes one piece of work, called a map task. The coordinator hands the tasks ' +
        'to the machines w1, w2 and w3, which are called workers. No map needs the result of ' +
        'another, so all three run at once.',
      introduces: 'maps',
      speed: 0.1,
      until: [attempt(W2, 'live', 'map 1'), attempt(W1, 'live', 'map 0')],
      forMicros: 100 * MILLI,
      claims: [attempt(W3, 'live', 'map 2')],
    },
    {
      say:
        'For each word, a map writes a pair: “cats\u00a01” means that it has seen “cats” once. A ' +
        'fixed rule divides the pairs between two files, so “chase” goes to file A in every ' +
        'map. These files are on storage that all workers share.',
      introduces: 'pairs',
      until: [attempt(W2, 'won', 'map 1')],
    },
    {
      say:
        'Now w3 crashes in the middle of map 2. The work that it has done so far is lost. The ' +
        'input file is not: a task only reads its input, and never changes it.',
      act: [kill(W3)],
      speed: 0.1,
      forMicros: 20 * MILLI,
      claims: [isDown(W3), copies('map 2', 0, 'map 2 has no output')],
    },
    {
      say:
        'The coordinator is notified of the crash, and gives map 2 to w2. It would also replace ' +
        'a worker that is only slow, after a timeout. Running a task twice is safe, because ' +
        'each attempt writes its own files, and only one attempt counts.',
      until: [attempt(W2, 'live', 'map 2'), attempt(W1, 'won', 'map 0')],
      claims: [attempt(W3, 'lost', 'map 2'), attempt(W2, 'live', 'map 2')],
    },
    {
      say:
        'w3 restarts, and now w1 crashes. It had finished map 0, whose files survive on the ' +
        'shared storage, so map 0 is not repeated. (Google’s original MapReduce would keep them ' +
        'on w1’s own disk, and lose them.)',
      act: [restart(W3), kill(W1)],
      forMicros: 300 * MILLI,
      claims: [isDown(W1), copies('map 0', 1, 'the files of map 0 are still there')],
    },
    {
      say:
        'When all maps are done, two reduce tasks start. Reduce 0 receives file A of every map, ' +
        'and reduce 1 every file B. So one reduce gets all the pairs of a word, from all the ' +
        'sentences, as a list of its 1s.',
      introduces: 'reduces',
      until: [receives('reduce 0', 'chase', 3), receives('reduce 1', 'mice', 2)],
    },
    {
      say:
        'Each reduce adds up the list of each word, and writes one output file. Two workers ' +
        'crashed and map 2 ran twice, but no word is missing or counted twice.',
      introduces: 'totals',
      speed: 2,
      until: [RIGHT_TOTALS],
    },
    {
      say:
        'The coordinator tracks each task with this statechart. A task is “idle” until a ' +
        'worker takes it, “running” during an attempt, and “done” when one finishes. If it loses ' +
        'its attempt or its files, it is idle again. Too many failures make it “failed”.',
      introduces: 'chart',
      forMicros: 10 * MILLI,
      claims: [counts('coordinator', 'reducesDone', 2, 'all maps (m) and reduces (r) are done')],
    },
  ],
};

export const workerDies: Story = {
  id: 'worker-dies',
  title: 'A crash in each phase',
  source: 'MapReduce §3.3',
  about: 'One worker dies during a map, and another during a reduce. The totals do not change.',
  setup: EXAMPLE_JOB,
  speed: 1,
  parts: [
    {
      say: 'Each worker takes a map task. w2 finishes first, and waits for more work.',
      until: [attempt(W2, 'won', 'map 1')],
    },
    {
      say:
        'w3 dies during map 2. The coordinator makes the task idle again, and w2 starts it from ' +
        'the beginning. No reduce can start yet, because each needs a file from every map.',
      act: [kill(W3)],
      until: [attempt(W3, 'lost', 'map 2'), attempt(W2, 'live', 'map 2')],
    },
    {
      say: 'The last map finishes, and the two remaining workers each take a reduce task.',
      until: [attempt(W1, 'live', 'reduce 0'), attempt(W2, 'live', 'reduce 1')],
    },
    {
      say:
        'w1 dies during reduce 0. Only that attempt is lost. w1 also ran map 0, but those files ' +
        'are on shared storage, so the map stays done.',
      steps: [
        { forMicros: 500 * MILLI },
        { act: [kill(W1)], until: [attempt(W1, 'lost', 'reduce 0')] },
      ],
      claims: [attempt(W1, 'lost', 'reduce 0'), attemptsOf('map 0', 1, 'map 0 has run only once')],
    },
    {
      say:
        'w2 finishes its own reduce, and then repeats reduce 0 from the same files. The crashes ' +
        'have cost time, but have not changed the result.',
      speed: 2,
      until: [attempt(W2, 'won', 'reduce 0'), RIGHT_TOTALS],
    },
  ],
};

export const twoAttempts: Story = {
  id: 'two-attempts',
  title: 'Two attempts, one output',
  source: 'MapReduce §3.3, §3.6',
  about: 'Two workers both finish the same map task, but its words are counted only once.',
  setup: EXAMPLE_JOB,
  speed: 1,
  parts: [
    {
      say:
        'w1 writes the files of map 0, but stalls before it can report them. For the ' +
        'coordinator, the task is still running.',
      steps: [
        { until: [copies('map 0', 1, 'w1 has written the files of map 0')] },
        { act: [{ type: 'pause', actor: W1 }], forMicros: 100 * MILLI },
      ],
      claims: [copies('map 0', 1, 'w1 has written its files'), attempt(W1, 'live', 'map 0')],
    },
    {
      say:
        'w1 has not crashed, so the coordinator gets no notice. When map 0 is overdue, it ' +
        'starts a backup attempt on w3. w3 writes the same pairs to files of its own.',
      speed: 2,
      until: [copies('map 0', 2, 'the output of map 0 exists twice')],
    },
    {
      say:
        'w3 reports first, so its attempt wins. The coordinator gives each reduce a list of ' +
        'the winners’ files. A reduce that read every file would count “dogs” twice.',
      until: [attempt(W3, 'won', 'map 0'), receives('reduce 0', 'dogs', 1)],
    },
    {
      say:
        'w1 wakes up and reports that it has finished too. The coordinator rejects the report, ' +
        'and w1 deletes its files.',
      act: [{ type: 'resume', actor: W1 }],
      until: [
        counts('coordinator', 'tally.rejectedReports', 1, 'the report of w1 is rejected'),
        copies('map 0', 1, 'the output of map 0 exists once'),
      ],
    },
    {
      say: 'Map 0 ran to its end twice, and each of its words is counted once.',
      speed: 2,
      until: [RIGHT_TOTALS],
    },
  ],
};
