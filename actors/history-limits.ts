/** The highest limits that the history of one durable instance, actor or member may have. */
export const HISTORY_STEPS_MAX = 10_000;
export const HISTORY_BYTES_MAX = 1024 * 1024;
