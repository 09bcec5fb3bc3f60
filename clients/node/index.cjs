//  zgrid for CommonJS. index.js exports the same objects to ES modules, so `instanceof` works across both.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { GridHash, GridList, GridSet, GridSortedSet } = require('./lib/collections.js');
const { Election, Observer } = require('./lib/elections.js');
const { Closed, ClusterMismatch, CodecError, Conflict, CursorExpired, Fenced, Full, InvalidCursor, LeaseLost, LockLost, Locked,
  Maybe, NameTaken, Refused, Replaced, ServerTooOld, TableTooLarge, Timeout, Unavailable, ZgridError } = require('./lib/errors.js');
const { Fence } = require('./lib/fence.js');
const { Grid, GridMap, connect } = require('./lib/grid.js');
const { Job } = require('./lib/jobs.js');
const { KeptEntry } = require('./lib/kept.js');
const { Lock } = require('./lib/locks.js');
const { OwnedTable } = require('./lib/owned.js');
const { Queue } = require('./lib/queues.js');
const { FollowedTable } = require('./lib/table.js');
const { Subscription } = require('./lib/topics.js');
const { FollowedRows } = require('./lib/views.js');
const { Watch } = require('./lib/watch.js');

module.exports = { Closed, ClusterMismatch, CodecError, Conflict, CursorExpired, Election, Fence, Fenced, FollowedRows, FollowedTable,
  Full, Grid, GridHash, GridList, GridMap, GridSet, GridSortedSet, InvalidCursor, Job, KeptEntry, LeaseLost, Lock, LockLost, Locked, Maybe,
  NameTaken, Observer, OwnedTable, Queue, Refused, Replaced, ServerTooOld, Subscription, TableTooLarge, Timeout, Unavailable, Watch,
  ZgridError, connect };
