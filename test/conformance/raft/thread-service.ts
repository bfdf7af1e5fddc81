/** The labs' service on a node's worker thread. The node reports applied entries to the harness. */
import type { CreateService } from '../../../src/services/raft/index.js';
import { LabService } from '../../../src/tools/labs/raft/lab-service.js';

export const service: CreateService = ({ input, snapshot }) => {
  const { snapshotEvery } = input as { readonly snapshotEvery: number };
  return new LabService({ snapshotEvery, report: () => {}, snapshot });
};
