/**
 * Lets synchronous work that may take long, such as a script, report that it is still running. A
 * shared thread uses these moments to send the keepalives of its actors. Elsewhere they do nothing.
 */
export const longTask = { progress: (): void => {} };
