/** The lesson and the stories about the example store, whose keys are shopping carts. */
import type { ShardValue } from '../../../../machines/shards/shard.js';
import type { SimAction } from '../../sim/index.js';
import type { Hop, StorePicture } from '../../sim/pictures.js';
import { type Claim, inGroup } from './claims.js';
import { asks, exampleStore, STORE_START_MICROS } from './courses.js';
import { HEAL, MILLI, names1to } from './phrases.js';
import type { Story } from './story.js';

const WRITE = asks('append', { shard: 0 });
const MOVE = asks('move', { shards: [0], gid: 2 });

/** Delays the messages from group 1 to group 2, so that a write fits into each stage of a move. */
const SLOW_COPY = names1to(3).flatMap((from) => {
  return names1to(3).map((to): SimAction => {
    return { type: 'slow', from: `g1${from}`, to: `g2${to}`, micros: 150 * MILLI };
  });
});

function aboutStore(text: string, check: (store: StorePicture) => boolean): Claim {
  const holds: Claim['holds'] = ({ recording, position }) => {
    const picture = recording.pictureAt(position);
    return picture?.type === 'store' && check(picture);
  };
  return { text, holds };
}

function cart(gid: number, key: string, items: string): Claim {
  return aboutStore(`group ${gid} has ${key}: ${items}`, ({ copies }) => {
    const pairs = copies.flatMap((copy) => (copy.gid === gid ? copy.pairs : []));
    return pairs.some(([name, value]) => name === key && value === items);
  });
}

function hop(gid: number, outcome: Hop['outcome'], text: string): Claim {
  return aboutStore(text, ({ request }) => {
    return request?.hops.some((it) => it.gid === gid && it.outcome === outcome) === true;
  });
}

function knows(number: number): Claim {
  const text = `your client knows configuration ${number}`;
  return aboutStore(text, ({ clientConfiguration }) => clientConfiguration === number);
}

/** For a lesson that has not introduced the names of the states yet. */
function state(gid: number, value: ShardValue, text: string): Claim {
  return { ...inGroup(0, gid, value), text };
}

const DONE = aboutStore('your write is done', ({ request }) => request?.result === 'done');
const WAITING = aboutStore('your write waits', ({ request }) => request?.result === undefined);
const START = { startMicros: STORE_START_MICROS, shard: 0 };

export const shardingLesson: Story = {
  id: 'sharding-basics',
  title: 'Sharding for beginners',
  source: 'MIT 6.5840, lab 5',
  about: 'Data moves to other servers while you write to it. No knowledge is needed.',
  setup: exampleStore(2),
  ...START,
  isLesson: true,
  parts: [
    {
      say:
        'A shop stores a cart for each customer, such as ann’s cart with tea. One server cannot ' +
        'hold all carts, so a fixed rule divides them by name into parts, called shards. Each ' +
        'shard lives in one group: a few servers that act as one.',
      forMicros: 10 * MILLI,
      claims: [cart(1, 'ann', 'tea'), cart(2, 'gus', 'salt')],
    },
    {
      say:
        'A controller decides which group owns which shard. Each version of that plan is called ' +
        'a configuration. Your program, the client, has a copy, so it sends your write, “add ' +
        'jam to ann”, straight to group 1, which serves it.',
      introduces: 'clients',
      speed: 0.03,
      act: [WRITE],
      until: [DONE, cart(1, 'ann', 'tea jam')],
    },
    {
      say:
        'Suppose that group 1 is too busy. Configuration 2 gives shard 0 to group 2, which ' +
        'starts to copy the carts. MIT’s lab would stop serving the shard first. But a real ' +
        'shard takes long to copy, so here group 1 keeps serving it in the meantime.',
      introduces: 'moves',
      speed: 0.2,
      act: [...SLOW_COPY, MOVE],
      until: [cart(2, 'bob', 'rice')],
      claims: [cart(2, 'ann', 'tea jam'), state(1, 'offered', 'group 1 still serves shard 0')],
    },
    {
      say:
        'You add an egg, and group 1 serves that write too. Now the copy is out of date. Group 2 ' +
        'can fetch the missing writes, but more may arrive while it does. It could never be ' +
        'sure that it has them all.',
      speed: 0.2,
      steps: [{ forMicros: 300 * MILLI }, { act: [WRITE], until: [DONE] }],
      claims: [cart(1, 'ann', 'tea jam egg'), cart(2, 'ann', 'tea jam')],
    },
    {
      say:
        'So group 1 freezes the shard, and sends the last writes to group 2. Now you add a fig. ' +
        'If group 1 accepted it, the fig would miss the copy and be lost. Group 1 redirects ' +
        'your client to group 2 instead, which is not ready yet.',
      introduces: 'freezing',
      steps: [
        { until: [inGroup(0, 1, 'frozen')] },
        { act: [WRITE], until: [hop(2, 'notReady', 'group 2 is not ready')] },
      ],
      claims: [state(1, 'frozen', 'shard 0 is frozen in group 1'), WAITING],
    },
    {
      say:
        'The egg reaches group 2. A frozen shard cannot change, so the copy is complete. Group 2 ' +
        'now serves the shard, and group 1 deletes its old data. Your client retries, group 2 ' +
        'adds the fig, and the client remembers the new owner.',
      until: [DONE, inGroup(0, 2, 'serving')],
      claims: [cart(2, 'ann', 'tea jam egg fig'), state(1, 'deleting', 'group 1 has no copy')],
    },
    {
      say:
        'This statechart shows the stages of a move. To see them, group 2 (g2) gives shard 0 ' +
        'back. It goes from “serving” to “offered”, where it serves while g1 copies. In ' +
        '“frozen” it refuses requests, and in “deleting” its data is gone.',
      introduces: 'chart',
      act: [HEAL, asks('move', { shards: [0], gid: 1 })],
      until: [inGroup(0, 2, 'frozen')],
    },
    {
      say:
        'The receiver, g1, began in “absent”, without data. In “pulling” it asks for the shard, ' +
        'and in “installing” it stores the copy, chunk by chunk. In “claiming” it already ' +
        'serves, and waits for g2 to delete. Then it is “serving”.',
      speed: 0.03,
      until: [inGroup(0, 1, 'serving')],
      claims: [inGroup(0, 1, 'serving'), cart(1, 'ann', 'tea jam egg fig')],
    },
  ],
};

export const retryAcrossMove: Story = {
  id: 'retry-across-move',
  title: 'A retry across a move',
  source: 'MIT 6.5840, lab 5; Raft §8',
  about: 'A write reaches the old owner and then the new one, but takes effect only once.',
  setup: exampleStore(2),
  ...START,
  parts: [
    {
      say:
        'You add jam to the cart of ann. Group 1 executes the write, but the network drops all ' +
        'replies to you. Your client cannot know whether the jam is in the cart, so it retries.',
      act: [{ type: 'cut', from: '*', to: 'you' }, WRITE],
      speed: 0.4,
      until: [cart(1, 'ann', 'tea jam'), hop(1, 'noReply', 'no reply has arrived')],
    },
    {
      say:
        'Meanwhile, shard 0 moves to group 2. Besides its carts, a shard has a session for each ' +
        'client, with the numbers of its latest writes and their replies. The sessions move too.',
      act: [MOVE],
      speed: 0.2,
      until: [inGroup(0, 2, 'serving'), cart(2, 'ann', 'tea jam'), WAITING],
    },
    {
      say:
        'The network recovers. Your client fetches the new configuration, and retries at group ' +
        '2. That group has never seen this request, but finds its number in your session. It ' +
        'sends the saved reply, and does not add the jam again.',
      act: [HEAL],
      speed: 0.2,
      until: [knows(2), hop(2, 'served', 'group 2 has replied'), cart(2, 'ann', 'tea jam')],
    },
  ],
};

export const oldConfiguration: Story = {
  id: 'old-configuration',
  title: 'A client with an old configuration',
  source: 'MIT 6.5840, lab 5',
  about: 'A client writes to a group that no longer owns the shard, and finds the new owner.',
  setup: exampleStore(3),
  ...START,
  shard: 3,
  parts: [
    {
      say:
        'Your client fetched configuration 1 when it started. It does not ask the controller ' +
        'again for each request, because the controller would become a bottleneck.',
      speed: 0.03,
      act: [asks('append', { shard: 3 })],
      until: [knows(1), cart(2, 'fay', 'cake jam'), DONE],
    },
    {
      say:
        'Group 3 joins, and configuration 2 gives it shard 3. The controller notifies the ' +
        'groups, but not the clients. Your client does not know group 3.',
      speed: 0.2,
      act: [asks('join', { gids: [3] })],
      until: [inGroup(3, 3, 'serving'), knows(1)],
    },
    {
      say:
        'Your next write therefore goes to group 2. A group checks for every request that it ' +
        'serves the shard, so an old configuration can do no harm. Group 2 refuses.',
      speed: 0.03,
      act: [asks('append', { shard: 3 })],
      until: [hop(2, 'redirected', 'group 2 has redirected your write'), knows(1)],
    },
    {
      say:
        'The refusal names group 3, whose servers your client does not know. It fetches the new ' +
        'configuration, and sends the write there. The old one has cost two round trips.',
      speed: 0.03,
      until: [knows(2), cart(3, 'fay', 'cake jam egg'), DONE],
    },
  ],
};
