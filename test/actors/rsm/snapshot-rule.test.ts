import { test } from 'tap';
import { SnapshotRule } from '../../../actors/rsm/snapshot-rule.js';

const MIB = 1024 * 1024;
const NO_JITTER = 2 ** 31;
const HIGHEST = 2 ** 32 - 1;

/** Sizes are in MiB. The rule gets the random numbers in `samples`, and then no jitter. */
function ruleWith({ logMax = Infinity, snapshot = 0, allowance = 0, samples = [NO_JITTER] }) {
  return new SnapshotRule(logMax < 0 ? logMax : logMax * MIB, {
    snapshotBytes: () => snapshot * MIB,
    allowanceBytes: () => allowance * MIB,
    random: () => samples.shift() ?? NO_JITTER,
  });
}

/** The MiB of entries between two snapshots, or undefined if that is more than 1,000. */
function dueAfter(rule: SnapshotRule): number | undefined {
  rule.taken();
  for (let count = 1; count <= 1000; count++) {
    rule.applied(MIB);
    if (rule.isDue(count * MIB)) return count;
  }
  return undefined;
}

test('snapshot rule: startup replays at most about as much log as the snapshot it reads', async (t) => {
  t.equal(dueAfter(ruleWith({ logMax: 64, snapshot: 30 })), 31);
  t.equal(dueAfter(ruleWith({ logMax: 64 })), 5, 'a small state is not written all the time');
  t.equal(dueAfter(ruleWith({ logMax: 64, snapshot: 300 })), 65, 'the bound of the log holds');
  t.equal(dueAfter(ruleWith({ logMax: -1 })), undefined);
});

test('snapshot rule: the allowance delays only the snapshots of a small state', async (t) => {
  t.equal(dueAfter(ruleWith({ allowance: 32, snapshot: 10 })), 33);
  t.equal(dueAfter(ruleWith({ allowance: 32, snapshot: 100 })), 101);
});

test('snapshot rule: each snapshot has its own jitter of up to 25%', async (t) => {
  const rule = ruleWith({ snapshot: 100, samples: [HIGHEST, 0, NO_JITTER] });
  t.same([dueAfter(rule), dueAfter(rule), dueAfter(rule)], [125, 76, 101]);
});

test('snapshot rule: neither jitter nor the allowance changes maxRaftState', async (t) => {
  const rule = ruleWith({ logMax: 16, allowance: 32, samples: [HIGHEST, 0] });
  t.same([dueAfter(rule), dueAfter(rule)], [17, 17]);
});

test('snapshot rule: a snapshot that starts late covers only the state that it captured', (t) => {
  const rule = new SnapshotRule(100);
  rule.applied(200);
  const { position } = rule;
  rule.applied(10);
  rule.taken(position);
  t.same([rule.isIdle, rule.isDue(210)], [false, false]);
  rule.taken();
  rule.taken(position);
  t.ok(rule.isIdle, 'a newer snapshot was installed meanwhile');
  t.end();
});
