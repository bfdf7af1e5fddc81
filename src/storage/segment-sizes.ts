/** The sizes of a log's segment files. */

/** Each segment is twice the size of the last, up to `maxBytes`, so small logs use little space. */
export interface SegmentSizes {
  readonly firstBytes: number;
  readonly maxBytes: number;
}

export const SEGMENT_SIZES: SegmentSizes = {
  firstBytes: 1024 * 1024,
  maxBytes: 32 * 1024 * 1024,
};
