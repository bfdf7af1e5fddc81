/** The module that a replica of a system's table loads. */
import { contentReplica } from '../../../../store/replicas/thread/content-replica.js';
import { SystemTable } from './table.js';

export const actor = contentReplica(() => new SystemTable());
