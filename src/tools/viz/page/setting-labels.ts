/** Labels and help texts for the scenario settings in the setup dialog. */

export interface SettingLabel {
  readonly label: string;
  /** One line of help text. */
  readonly help: string;
}

const WORDS: Readonly<Record<string, SettingLabel>> = {
  electionMillis: {
    label: 'election timeout, ms',
    help: 'each timeout is random, between this value and twice it',
  },
  heartbeatMillis: { label: 'heartbeat, ms', help: 'the longest gap between a leader’s messages' },
  preVote: { label: 'pre-vote', help: 'check that an election can be won before starting it' },
  checkQuorum: { label: 'check-quorum', help: 'a leader steps down if no majority replies' },
  leaseReads: {
    label: 'lease reads',
    help: 'a leader with a lease serves reads without a quorum check',
  },
  operationsPerMinute: {
    label: 'requests per minute',
    help: 'total for all clients; 0 disables them',
  },
  readsPercent: { label: 'reads, %', help: 'share of all requests; the rest are writes' },
  oneEntryAMessage: {
    label: 'one entry per message',
    help: 'each entry waits for the previous reply',
  },
  spares: { label: 'spare nodes', help: 'nodes that start outside the group and can be added' },
  snapshotEvery: { label: 'entries per snapshot', help: '0 disables snapshots' },
  snapshotBytes: { label: 'snapshot, bytes', help: '' },
  timeoutFromMillis: { label: 'minimum timeout, ms', help: '' },
  timeoutToMillis: { label: 'maximum timeout, ms', help: '' },
  latencyMicros: { label: 'one-way latency, µs', help: '' },
  lossPpm: { label: 'message loss, ppm', help: 'applies only during the election' },
  plainRaft: { label: 'plain Raft', help: 'as in the paper: random timeouts, and no pre-vote' },
  failureDetector: { label: 'failure detector', help: 'followers probe a silent leader' },
  shortLogs: { label: 'short logs', help: 'a minority of the nodes cannot win' },
  shards: { label: 'shards', help: 'key partitions that can move between groups' },
  example: { label: 'example data', help: 'a few sentences or carts, drawn instead of the nodes' },
  joined: { label: 'initial groups', help: 'groups that own shards at the start; others can join' },
};

/** Only a level may turn off a checker, so the dialog does not offer these settings. */
export const LEVEL_SETTINGS: readonly string[] = ['checkOnlyCarts'];

export function wordsOf(setting: string): SettingLabel {
  const label = setting.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  return WORDS[setting] ?? { label, help: '' };
}
