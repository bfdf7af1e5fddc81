/** Gives the controller's layout to a member that has lost its own copy. */
import type { StoreLayout } from '../../../machines/topology/layout.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import type { Lifecycle } from '../replicas/lifecycle.js';
import type { Reconciler } from './reconciler.js';

/** The type of the question. */
export const NEWEST_LAYOUT = 'newestLayout';

/** Needs a majority of the controller, because this server's own layout may be out of date. */
export function newestLayout(placement: Reconciler, lifecycle: Lifecycle): Promise<StoreLayout> {
  return new Promise((resolve, reject) => {
    if (lifecycle.conflict !== undefined) throw usage('it is in conflict with another cluster');
    placement.refresh((isFresh, newest) => {
      if (isFresh) resolve(newest);
      else reject(new ConclaveError('TIMEOUT', 'the controller does not answer'));
    });
  });
}
