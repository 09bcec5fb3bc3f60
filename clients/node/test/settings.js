//  settings: key files, the environment, secrets that must not be shown, and loading from CommonJS. It needs no server.
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { inspect } from 'node:util';
import * as zgrid from '../index.js';
import { settingsOf } from '../lib/settings.js';

const SECRET = '5e'.repeat(32);
const directory = mkdtempSync(join(tmpdir(), 'zgrid-'));
const key = join(directory, 'app.key');
writeFileSync(key, `\ufeffuser app\r\n# a comment\r\nsecret ${SECRET}\r\nserver 00\r\nendpoints tcp://a:1,tcp://b:2\r\n`);
after(() => rmSync(directory, { recursive: true }));

function settings(url, variables = {}, given = {}) {
  Object.assign(process.env, { ZGRID_KEY: '', ZGRID_SERVER: '' }, variables);
  const { endpoints, options } = settingsOf(url, given);
  return [endpoints.join(), options.user, options.password, options.tls];
}

test('a key file supplies credentials and servers', () => {
  assert.deepEqual(settings(undefined, {}, { key }), ['tcp://a:1,tcp://b:2', 'app', SECRET, true]);
  assert.deepEqual(settings([`c:3?key=${key}`, 'd:4']), ['tcp://c:3,tcp://d:4', 'app', SECRET, true]);
});

test('ZGRID_KEY applies without a server or with TLS', () => {
  assert.equal(settings(undefined, { ZGRID_KEY: key })[0], 'tcp://a:1,tcp://b:2');
  assert.deepEqual(settings(undefined, { ZGRID_KEY: key, ZGRID_SERVER: 'c:3' }), ['tcp://c:3', 'app', SECRET, true]);
  assert.equal(settings('zgrids://c', { ZGRID_KEY: key })[1], 'app');
  assert.equal(settings('zgrids://ann:pw@c', { ZGRID_KEY: key })[1], 'ann');
  assert.equal(settings('zgrid://c', { ZGRID_KEY: key })[1], undefined);
});

test('neither objects nor errors show the secret', () => {
  const grid = new zgrid.Grid(undefined, { key });
  assert.ok(!inspect(grid.map('m'), { depth: 20, customInspect: false }).includes(SECRET));
  const refused = (options, text) => assert.throws(() => new zgrid.Grid('a', options),
    (fault) => fault.message.includes(text) && !inspect(fault).includes(SECRET));
  refused({ key: SECRET }, 'cannot read the key file');
  refused({ key, cert: key }, 'client certificate');
  refused({ password: SECRET }, 'unknown option');
  writeFileSync(join(directory, 'tls.crt'), 'damaged');
  refused({ key }, 'tls.crt has no valid');
  writeFileSync(key, SECRET);
  refused({ key }, 'app.key:1');
});

test('CommonJS gets the same objects, even where it cannot require ES modules', () => {
  assert.deepEqual(createRequire(import.meta.url)('zgrid'), { ...zgrid });
  const flags = ['--no-require-module'];
  execFileSync(process.execPath, [...flags, '--input-type=commonjs', '-e', "require('zgrid'); require('zgrid/keyv')"],
    { cwd: new URL('..', import.meta.url) });
});

//  Runs a program in which the client's files cannot require built-in modules, as in an ES module bundle.
function runLikeBundle(program) {
  const prelude = `const Module = require('node:module');
    const load = Module.prototype.require;
    Module.prototype.require = function (name) {
      if (Module.isBuiltin(name) && /\\.c?js$/.test(this.filename)) throw new Error('cannot require ' + name);
      return load.call(this, name);
    };`;
  execFileSync(process.execPath, ['--input-type=commonjs', '-e', prelude + program], { cwd: new URL('..', import.meta.url) });
}

test('it can be required in an ES module bundle', () => {
  runLikeBundle("require('zgrid'); require('zgrid/keyv')");
});

test('it can be imported in an ES module bundle', () => {
  for (const name of ['zgrid', 'zgrid/keyv']) runLikeBundle(`import('${name}')`);
});
