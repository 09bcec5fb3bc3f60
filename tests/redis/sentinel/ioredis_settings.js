// The Sentinel settings of ioredis, which BullMQ also uses.
// SPDX-License-Identifier: MPL-2.0
'use strict';
const { SENTINEL_HOSTS, SENTINEL_PORT, SENTINEL_PASSWORD } = process.env;

module.exports = {
  name: 'mymaster',
  sentinels: SENTINEL_HOSTS.split(' ').map((host) => ({ host, port: Number(SENTINEL_PORT) })),
  username: 'jobs',
  password: SENTINEL_PASSWORD,
  sentinelUsername: 'jobs',
  sentinelPassword: SENTINEL_PASSWORD,
  tls: {},
  sentinelTLS: {},
  enableTLSForSentinelMode: true,
};
