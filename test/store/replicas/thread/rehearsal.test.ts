import { test } from 'tap';
import { NO_MEMBERS } from '../../../../machines/raft/configuration.js';
import { raftOptions } from '../../../../src/store/replicas/options.js';
import { rehearseFailovers } from '../../../../src/store/replicas/thread/rehearsal.js';

const rsm = { sessionTtlMicros: 60_000_000, maxRaftState: Infinity, epochMicros: 0 };
const rehearseWith = (options = {}) => {
  const input = { options: raftOptions({ options }, 'cluster'), rsm, configuration: NO_MEMBERS };
  return rehearseFailovers(input);
};

test('rehearsal: each of its four failures elects a new leader', async (t) => {
  t.equal(rehearseWith(), 5);
});

test('rehearsal: it ends if the options rule out a fast failover', async (t) => {
  for (const options of [{ leaseReads: true }, { failureHints: false }, { preVote: false }]) {
    t.ok(rehearseWith(options) < 5, JSON.stringify(options));
  }
});
