//  safety: a client's credentials and TLS settings, which it reads again after a failed handshake.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { X509Certificate } = require('./builtins.js').crypto;
const { statSync } = require('./builtins.js').fs;
const { isAbsolute, sep } = require('./builtins.js').path;
const tls = require('./builtins.js').tls;
const { Resolver } = require('./resolver.js');
const { caBeside, readFile, readKeyFile } = require('./settings.js');

const PEM_MAX = 16 << 20;
const REREAD_PAUSE = 1000; // Milliseconds

//  Keeps the password in a private field, where console.log and JSON.stringify do not find it.
class Login {
  #password;

  constructor(name, password) {
    this.update(name, password);
  }

  update(name, password) {
    this.name = name;
    this.#password = password;
  }

  get password() {
    return this.#password;
  }
}

function readCa(path) {
  const ca = readFile('ca', path, PEM_MAX);
  if (!ca.includes('CERTIFICATE-----')) throw new TypeError(`the ca file ${path} has no valid PEM certificate`);
  return ca;
}

function readCertificate(path, keyPath) {
  const cert = readFile('cert', path, PEM_MAX);
  return { cert, key: keyPath === undefined ? cert : readFile('cert_key', keyPath, PEM_MAX) };
}

//  Node silently ignores a damaged certificate, and all that follow it.
function countDamaged(pem = '') {
  return String(pem).split(/(?=-----BEGIN )/).filter((block) => {
    try {
      return block.includes('CERTIFICATE-----') && !new X509Certificate(block);
    } catch {
      return true;
    }
  }).length;
}

//  path.resolve would also remove "..", which means something else after a symbolic link.
const absolute = (path) => (!path || isAbsolute(path) ? path : process.cwd() + sep + path);

//  Calls `read` for regular files only, because opening a pipe again could block the process.
function rereadIfPossible(paths, read) {
  try {
    if (paths[0] && paths.every((path) => !path || statSync(path).isFile())) read(...paths);
  } catch {
    //  The file is missing or damaged, perhaps because it is being replaced, so its previous contents stay in use.
  }
}

class Safety {
  resolver = new Resolver();
  #paths;
  #pem = {};
  #hasFailed = false;
  #readAt = -Infinity;

  /** @param {Record<string, any>} options The result of settingsOf. */
  constructor(options) {
    const { key, ca, cert, cert_key: certKey } = options;
    this.sealed = options.tls;
    this.user = 'user' in options ? new Login(options.user, options.password) : undefined;
    if (!this.sealed) return;
    this.#paths = { key: absolute(key), ca: absolute(ca ?? (key && caBeside(key))), cert: absolute(cert), certKey: absolute(certKey) };
    this.#use({ ca: ca === undefined ? ca : readCa(ca), ...(cert === undefined ? {} : readCertificate(cert, certKey)) });
  }

  #use(changes) {
    if (this.context && Object.entries(changes).every(([name, data]) => this.#pem[name]?.equals(data))) return;
    const pem = { ...this.#pem, ...changes };
    try {
      this.context = tls.createSecureContext({ ...pem, allowPartialTrustChain: Boolean(pem.ca) });
    } catch (fault) {
      throw new TypeError(`cannot use the client certificate ${this.#paths.cert}; it needs a matching, unencrypted PEM key in `
        + `the same file or in cert_key: ${fault.message}`);
    }
    this.#pem = pem;
  }

  /**
   * Makes `refresh` read the files if this connection ends before its login has succeeded.
   * @param {import('node:net').Socket} socket
   * @param {{ open: boolean }} frames
   */
  watchHandshake(socket, frames) {
    socket.once('close', () => {
      this.#hasFailed ||= this.sealed && !frames.open;
    });
  }

  /** Call this before connecting. */
  refresh() {
    if (!this.#hasFailed || performance.now() - this.#readAt < REREAD_PAUSE) return;
    [this.#hasFailed, this.#readAt] = [false, performance.now()];
    rereadIfPossible([this.#paths.key], (path) => {
      const { user, secret } = readKeyFile(path);
      this.user.update(user, secret);
    });
    rereadIfPossible([this.#paths.ca], (path) => {
      const ca = readCa(path);
      if (!this.#pem.ca?.equals(ca) && countDamaged(ca) <= countDamaged(this.#pem.ca)) this.#use({ ca });
    });
    rereadIfPossible([this.#paths.cert, this.#paths.certKey], (...paths) => {
      const pair = readCertificate(...paths);
      if (pair.cert.length && pair.key.length) this.#use(pair);
    });
  }
}

module.exports = { Safety };
