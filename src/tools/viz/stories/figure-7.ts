/** Figure 7 of the Raft paper: how logs diverge, and how a leader repairs them. */

import { committed, leads, log } from './claims.js';
import {
  A_ROUND,
  alone,
  apart,
  HEAL,
  lab,
  MILLI,
  names1to,
  PLAIN,
  propose,
  reboot,
  timeOut,
} from './phrases.js';
import type { Story } from './story.js';

const F7 = { l: 'n1', a: 'n2', b: 'n3', c: 'n4', d: 'n5', e: 'n6', f: 'n7' } as const;
const L10 = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6] as const;

export const figure7: Story = {
  id: 'figure-7',
  title: 'Figure 7: six diverging followers',
  source: 'Raft §5.3, Figure 7',
  about: 'How logs diverge, and how a new leader makes them match its own.',
  setup: lab(7, PLAIN),
  parts: [
    {
      say:
        'There are seven nodes. n1 will be the leader in the figure, and n2 to n7 are its ' +
        'followers (a) to (f). First, n1 leads term 1 and replicates three entries to all ' +
        'nodes.',
      steps: [
        { act: [timeOut(F7.l)], until: [leads(F7.l, 1)] },
        {
          act: [propose(F7.l, 'x1'), propose(F7.l, 'x2')],
          until: names1to(7).map((it) => committed(it, 3)),
        },
      ],
      claims: [log(F7.f, 1, 1, 1), committed(F7.f, 3)],
    },
    {
      say:
        '(f) wins terms 2 and 3, but each time it is isolated right after the election. It ' +
        'appends entries to its own log that no other node receives.',
      steps: [
        { act: [timeOut(F7.f)], until: [leads(F7.f, 2)] },
        {
          act: [alone([F7.f], 7), propose(F7.f, 'f1'), propose(F7.f, 'f2')],
          until: [log(F7.f, 1, 1, 1, 2, 2, 2)],
          forMicros: A_ROUND,
        },
        { act: [...reboot(F7.f), HEAL, timeOut(F7.f)], until: [leads(F7.f, 3)] },
        {
          act: [alone([F7.f], 7), ...[3, 4, 5, 6].map((it) => propose(F7.f, `f${it}`))],
          until: [log(F7.f, 1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3)],
          forMicros: A_ROUND,
        },
        { act: reboot(F7.f), forMicros: A_ROUND },
      ],
      claims: [log(F7.f, 1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3), log(F7.l, 1, 1, 1)],
    },
    {
      say:
        '(e) leads term 4. Its first entry reaches every node but (f), and its second also ' +
        'misses (b). It is then isolated and appends two more.',
      steps: [
        {
          act: [timeOut(F7.e)],
          until: [leads(F7.e, 4), ...names1to(6).map((it) => log(it, 1, 1, 1, 4))],
        },
        {
          act: [alone([F7.b, F7.f], 7), propose(F7.e, 'e1')],
          until: [F7.l, F7.a, F7.c, F7.d].map((it) => log(it, 1, 1, 1, 4, 4)),
          forMicros: A_ROUND,
        },
        {
          act: [alone([F7.b, F7.e, F7.f], 7), propose(F7.e, 'e2'), propose(F7.e, 'e3')],
          until: [log(F7.e, 1, 1, 1, 4, 4, 4, 4)],
          forMicros: A_ROUND,
        },
        { act: reboot(F7.e), forMicros: A_ROUND },
      ],
      claims: [log(F7.b, 1, 1, 1, 4), log(F7.e, 1, 1, 1, 4, 4, 4, 4)],
    },
    {
      say:
        'n1 leads the remaining nodes in term 5, then (c) leads term 6. (a) is cut off after ' +
        'two entries of term 6, and later so is (c).',
      steps: [
        { act: [timeOut(F7.l)], until: [leads(F7.l, 5)] },
        {
          act: [propose(F7.l, 'l1')],
          until: [F7.a, F7.c, F7.d].map((it) => log(it, 1, 1, 1, 4, 4, 5, 5)),
          forMicros: A_ROUND,
        },
        { act: [timeOut(F7.c)], until: [leads(F7.c, 6)] },
        {
          act: [propose(F7.c, 'c1')],
          until: [F7.l, F7.a, F7.d].map((it) => log(it, 1, 1, 1, 4, 4, 5, 5, 6, 6)),
          forMicros: A_ROUND,
        },
        {
          act: [alone([F7.a, F7.b, F7.e, F7.f], 7), propose(F7.c, 'c2')],
          until: [log(F7.l, ...L10), log(F7.d, ...L10)],
          forMicros: A_ROUND,
        },
        {
          act: [alone([F7.a, F7.b, F7.c, F7.e, F7.f], 7), propose(F7.c, 'c3')],
          until: [log(F7.c, ...L10, 6)],
          forMicros: A_ROUND,
        },
        { act: reboot(F7.c), forMicros: A_ROUND },
      ],
      claims: [log(F7.a, 1, 1, 1, 4, 4, 5, 5, 6, 6), log(F7.c, ...L10, 6)],
    },
    {
      say:
        '(d) wins term 7 and is isolated at once, with two entries that only it has. This is ' +
        'Figure 7: no two logs are the same.',
      steps: [
        {
          act: [apart([F7.l, F7.a, F7.b, F7.d, F7.e], [F7.c], [F7.f]), timeOut(F7.d)],
          until: [leads(F7.d, 7)],
        },
        {
          act: [alone([F7.c, F7.d, F7.f], 7), propose(F7.d, 'd1')],
          until: [log(F7.d, ...L10, 7, 7)],
          forMicros: A_ROUND,
        },
        { act: reboot(F7.d), forMicros: A_ROUND },
      ],
      claims: [
        log(F7.l, ...L10),
        log(F7.a, 1, 1, 1, 4, 4, 5, 5, 6, 6),
        log(F7.b, 1, 1, 1, 4),
        log(F7.c, ...L10, 6),
        log(F7.d, ...L10, 7, 7),
        log(F7.e, 1, 1, 1, 4, 4, 4, 4),
        log(F7.f, 1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3),
      ],
    },
    {
      say:
        'All links are restored, and n1 campaigns. (c) and (d) have newer logs and refuse, ' +
        'but the other four vote for it. n1 leads term 8.',
      act: [HEAL, timeOut(F7.l)],
      until: [leads(F7.l, 8)],
    },
    {
      say:
        'For each follower, n1 finds the last index at which their logs match. The follower ' +
        'deletes its conflicting entries after that index and receives the missing ones. None ' +
        'of the deleted entries was committed.',
      until: names1to(7).map((it) => log(it, ...L10, 8)),
      forMicros: 300 * MILLI,
      claims: [...names1to(7).map((it) => log(it, ...L10, 8)), committed(F7.l, 11)],
    },
  ],
};
