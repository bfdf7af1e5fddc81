/** The injected bugs of the topology simulation. */

export const TOPOLOGY_BUGS = {
  'join-undone-on-timeout': {
    what: 'a server whose join times out deletes the group, which has joined in the meantime',
    caughtBy: ['S80'],
  },
  'leave-finished-late': {
    what: 'a server deletes the group when its leave ends, although the group has joined again',
    caughtBy: ['S80', 'L13'],
  },
  'retired-group-follows': {
    what: 'a retired group that still runs takes the shards that are meant for its next generation',
    caughtBy: ['S80', 'S81', 'L13'],
    needs: 'retired group',
  },
  'members-without-epoch': {
    what: 'a delayed membership change undoes a newer one',
    caughtBy: ['S80', 'L13'],
  },
  'requests-numbered-from-1': {
    what: 'a restarted server reuses request numbers, so a late reply answers a new request',
    caughtBy: ['S81', 'S28'],
    needs: 'restarts',
  },
  'backup-without-pause': {
    what: 'a backup captures the groups at different moments, without pausing their writes',
    caughtBy: ['S96'],
    needs: 'backups',
  },
  'restore-reuses-versions': {
    what: 'a restored store issues versions and fencing tokens that the old store has used',
    caughtBy: ['S96'],
    needs: 'backups',
  },
  'restore-ignores-downtime': {
    what: 'the TTLs of a restored store do not count the time since the backup',
    caughtBy: ['S46'],
    needs: 'backups',
  },
  'upgrade-assumed-finished': {
    what: 'an upgraded server replays an old log by the rules of the newest cluster version',
    caughtBy: ['S19'],
    needs: 'upgrade',
  },
  'disk-report-never-expires': {
    what: 'a server keeps refusing writes for the full disk of a server that has stopped reporting',
    caughtBy: ['L17'],
    needs: 'shortages',
  },
  'disk-reports-ignored': {
    what: 'a server keeps sending writes to the full disk of another server',
    caughtBy: ['L17'],
    needs: 'shortages',
  },
  'refused-data-replicated': {
    what: 'a leader replicates the data of a write that it refuses for lack of space',
    caughtBy: ['S82'],
    needs: 'shortages',
  },
} as const;

export type TopologyBug = keyof typeof TOPOLOGY_BUGS;

type OptionalPart = 'backups' | 'restarts' | 'retired group' | 'shortages' | 'upgrade';

/** Whether the bug can only occur with a part of the scenario that only some seeds have. */
export function needs(bug: TopologyBug | undefined, part: OptionalPart): boolean {
  const row = bug && TOPOLOGY_BUGS[bug];
  return row !== undefined && 'needs' in row && row.needs === part;
}
