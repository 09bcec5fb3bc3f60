//  builtins: the modules of Node.js that the client uses. Other files must get them from here.
//
//  It does not use `require`, which cannot load them in an ES module bundle from esbuild.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

module.exports = {
  buffer: process.getBuiltinModule('node:buffer'),
  crypto: process.getBuiltinModule('node:crypto'),
  dns: process.getBuiltinModule('node:dns'),
  events: process.getBuiltinModule('node:events'),
  fs: process.getBuiltinModule('node:fs'),
  net: process.getBuiltinModule('node:net'),
  os: process.getBuiltinModule('node:os'),
  path: process.getBuiltinModule('node:path'),
  perfHooks: process.getBuiltinModule('node:perf_hooks'),
  process: process.getBuiltinModule('node:process'),
  querystring: process.getBuiltinModule('node:querystring'),
  stringDecoder: process.getBuiltinModule('node:string_decoder'),
  timersPromises: process.getBuiltinModule('node:timers/promises'),
  tls: process.getBuiltinModule('node:tls'),
  util: process.getBuiltinModule('node:util'),
  v8: process.getBuiltinModule('node:v8'),
};
