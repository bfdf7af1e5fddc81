import { test } from 'tap';
import { LAB_TESTS } from './labs.js';

/** For each test of the labs a bug that it catches by its own checks, and what it says then. */
const CATCHES: Readonly<Record<string, readonly [bug: string, message: RegExp]>> = {
  InitialElection: ['time-outs-below-heartbeats', /term/],
  ReElection: ['elected-by-itself', /claims to lead without a majority/],
  ManyElections: ['votes-in-one-term-only', /no leader/],
  BasicAgree: ['followers-do-not-commit', /no agreement on 100 by 3 servers/],
  RPCBytes: ['everything-sent-twice', /bytes for 50000 of commands, more than 200000/],
  FollowerFailure: ['own-disk-is-enough', /servers that have committed 4: 1 instead of 0/],
  LeaderFailure: ['own-disk-is-enough', /servers that have committed 4: 1 instead of 0/],
  FailAgree: ['followers-do-not-commit', /no agreement on 101 by 3 servers/],
  FailNoAgree: ['B13-half-is-a-quorum', /servers that have committed 2: 2 instead of 0/],
  ConcurrentStarts: ['S11-applies-twice', /out of order/],
  Rejoin: ['B3-commits-unverified', /applied 10\d at 2, but s\d applied 10\d/],
  Backup: ['B3-commits-unverified', /applied \d+ at 2, but s\d applied \d+/],
  Count: ['heartbeats-too-often', /requests (to elect the first leader|in an idle second)/],
  Persist1: ['A9-blank-restart', /only 0 of 3 servers have committed 4/],
  Persist2: ['A9-blank-restart', /applied 1\d at 1, but s\d applied 1\d/],
  Persist3: ['A9-blank-restart', /applied 10\d at 2, but s\d applied 10\d/],
  Figure8: ['S11-applies-twice', /out of order/],
  UnreliableAgree: ['S11-applies-twice', /out of order/],
  Figure8Unreliable: ['B3-commits-unverified', /applied \d+ at \d+, but s\d applied \d+/],
  ReliableChurn: ['S11-applies-twice', /out of order/],
  UnreliableChurn: ['S11-applies-twice', /out of order/],
  SnapshotBasic: ['log-never-shortened', /a log of 2\d{3} bytes, not below 2000/],
  SnapshotInstall: ['log-never-shortened', /a log of 2\d{3} bytes, not below 2000/],
  SnapshotInstallUnreliable: ['F5-snapshot-off-by-one', /was given the snapshot of/],
  SnapshotInstallCrash: ['F5-snapshot-off-by-one', /was given the snapshot of/],
  SnapshotInstallUnCrash: ['F5-snapshot-off-by-one', /was given the snapshot of/],
  SnapshotAllCrash: ['A9-blank-restart', /index 1 after the crash, \d+ before it/],
  SnapshotInit: ['F5-snapshot-off-by-one', /was given the snapshot of/],
  SnapshotAllCrashUnreliable: ['A9-blank-restart', /index 1 after the crash, \d+ before it/],
  SnapshotInitUnreliable: ['F5-snapshot-off-by-one', /was given the snapshot of/],
};

test('labs: each test of Raft can fail: it catches a bug, without the invariants', (t) => {
  for (const { name, run } of LAB_TESTS.filter(({ lab }) => lab === 'raft')) {
    const [bug, message] = CATCHES[name] ?? ['none is named', /^$/];
    t.match(run({ seed: 1, bug, checksInvariants: false }).failure, message, `${name}: ${bug}`);
  }
  t.end();
});

test('labs: the invariants check the same runs', (t) => {
  const run = LAB_TESTS.find((it) => it.name === 'Rejoin')?.run;
  t.match(run?.({ seed: 1, bug: 'B3-commits-unverified' }).failure, /; raft\.S\d+b?: /);
  t.end();
});
