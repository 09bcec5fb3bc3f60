//  settings: combines the URL, the constructor's options, the environment and the key file.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { closeSync, lstatSync, openSync, readSync } = require('./builtins.js').fs;
const { dirname, join } = require('./builtins.js').path;
const { parse, parseHosts } = require('./url.js');

const KEY_FILE_MAX = 65536;
const FILES = { key: 'key', ca: 'ca', cert: 'cert', certKey: 'cert_key' }; // Constructor options and their names in a URL

//  Reads the file that an option names. The error omits a name that looks like a secret passed by mistake.
function readFile(option, path, limit) {
  const data = Buffer.allocUnsafe(limit + 1);
  let size = 0;
  let file;
  try {
    file = openSync(path);
    for (let count = 1; count && size <= limit; size += count) count = readSync(file, data, size, data.length - size);
  } catch (fault) {
    const shown = /[0-9a-f]{64}|\n|-----/i.test(path) ? '' : ` ${path}`;
    throw Object.assign(new Error(`cannot read the ${option} file${shown}: ${fault.code}`), { code: fault.code });
  } finally {
    if (file !== undefined) closeSync(file);
  }
  if (size > limit) throw new TypeError(`the ${option} file ${path} is larger than ${limit} bytes; check its name`);
  return Buffer.from(data.subarray(0, size));
}

const caBeside = (keyFile) => join(dirname(keyFile), 'tls.crt');

function readKeyFile(path) {
  const fields = {};
  const lines = readFile('key', path, KEY_FILE_MAX).toString().split(/\r\n?|\n/);
  for (const [at, line] of lines.entries()) {
    const [name, ...values] = line.trim().split(/\s+/); // trim also removes a byte order mark.
    if (!name || name.startsWith('#') || name === 'server') continue;
    if (values.length !== 1 || !['user', 'secret', 'endpoints'].includes(name) || name in fields)
      throw new TypeError(`${path}:${at + 1}: not a zgrid key file; create one with \`zgrid keys user\``);
    [fields[name]] = values;
  }
  for (const [name, pattern] of [['user', /^[\w.@-]{1,64}$/], ['secret', /^[0-9a-f]{64}$/i]])
    if (!pattern.test(fields[name] ?? ''))
      throw new TypeError(`${path}: the \`${name}\` line is missing or damaged; copy the key file again`);
  return fields;
}

function serversOf(path, { endpoints = '' }) {
  const hosts = endpoints.split(',').filter((host) => host && !host.startsWith('ipc://'));
  if (!hosts.length) throw new TypeError(`${path} names no TCP server; add a host to the URL`);
  return parseHosts(hosts.join(), path);
}

//  Returns the endpoints and options. The constructor's options override those in the URL.
function settingsOf(url, given) {
  const overrides = {};
  for (const [option, name] of Object.entries(FILES)) {
    if (given[option] === undefined) continue;
    if (typeof given[option] !== 'string') throw new TypeError(`the ${option} option must be the name of a file`);
    overrides[name] = given[option];
  }
  const named = url || process.env.ZGRID_SERVER;
  const defaultKey = process.env.ZGRID_KEY;
  if (!named && defaultKey) overrides.key ??= defaultKey;
  const { endpoints, options } = parse(named || ('key' in overrides ? [] : '127.0.0.1'), overrides);
  if (defaultKey && !('key' in options || 'user' in options) && (options.tls || !url || !endpoints.length))
    Object.assign(options, { key: defaultKey, tls: true });
  if ('key' in options) {
    const fields = readKeyFile(options.key);
    Object.assign(options, { user: fields.user, password: fields.secret });
    if (!endpoints.length) endpoints.push(...serversOf(options.key, fields));
    const beside = caBeside(options.key);
    if (lstatSync(beside, { throwIfNoEntry: false })) options.ca ??= beside;
  }
  if (!endpoints.length) throw new TypeError('the URL names no server; add a host, or a key file with ?key=FILE');
  return { endpoints, options };
}

module.exports = { caBeside, readFile, readKeyFile, settingsOf };
