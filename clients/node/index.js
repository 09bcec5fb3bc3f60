//  zgrid: a distributed in-memory map. README.md shows how to use it, index.d.cts describes every call.
//  SPDX-License-Identifier: MPL-2.0
export { GridHash, GridList, GridSet, GridSortedSet } from './lib/collections.js';
export { Election, Observer } from './lib/elections.js';
export { Fence } from './lib/fence.js';
export { Grid, GridMap, connect } from './lib/grid.js';
export { Job } from './lib/jobs.js';
export { KeptEntry } from './lib/kept.js';
export { Lock } from './lib/locks.js';
export { OwnedTable } from './lib/owned.js';
export { Queue } from './lib/queues.js';
export { FollowedTable } from './lib/table.js';
export { Subscription } from './lib/topics.js';
export { FollowedRows } from './lib/views.js';
export { Watch } from './lib/watch.js';
export { Closed, ClusterMismatch, CodecError, Conflict, CursorExpired, Fenced, Full, InvalidCursor, LeaseLost, LockLost, Locked,
  Maybe, NameTaken, Refused, Replaced, ServerTooOld, TableTooLarge, Timeout, Unavailable, ZgridError } from './lib/errors.js';
