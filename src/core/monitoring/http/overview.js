//  overview.js: asks the member that served the page for /api/…, and shows the answers. What users stored is only ever
//  set as text. SPDX-License-Identifier: MPL-2.0
/// <reference path="overview_types.js" />
'use strict';

const STEP = 2000; // Milliseconds between two looks
const PATIENCE = 6000; // After which an answer is missed
const COLOURS = 8; // Members that can be told apart
const GROUPS = 200; // Events that are listed; similar ones are one
const TOGETHER = 15000; // Similar events within so many milliseconds are one
const MOVES = 8; // Moves that are listed
const FULL = 0.8; // From this share of a limit on, a meter is highlighted
const BACKUP_MS = 26 * 3600000; // A daily backup is never older
const HIDDEN = '(hidden)';
const HELD_KEY_MAX = 256; // Members truncate longer keys of locks and kept entries

/** @type {State | null} */
let state = null;
/** @type {Table | null} */
let table = null;
/** @type {Overview | null} */
let overview = null;
/** @type {Set<number>} */
let unavailable = new Set();
/** @type {Past | null} */
let past = null;
/** @type {string | null} */
let chosen = null; // The member whose partitions are marked
/** @type {Group[]} */
let groups = [];
let heard = 0; // Number of the last event
/** @type {Map<string, number>} */
const paints = new Map(); // Colours of members, which keep them while they are there
let uptime = 0;
let isCollecting = false;
let answered = Date.now();
let tableDue = 0;
let pitch = 0; // From one square of the map to the next
let columns = 1;

/** @param {string} id */
const $ = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
const map = /** @type {HTMLCanvasElement} */ ($('map'));
const lookup = /** @type {HTMLInputElement} */ ($('partition'));
const moment = /** @type {HTMLInputElement} */ ($('moment'));

/**
 * @template T
 * @param {string} path
 * @returns {Promise<T>}
 */
async function ask(path) {
  const end = new AbortController();
  const timer = setTimeout(() => end.abort(), PATIENCE);
  try {
    const reply = await fetch(path, { signal: end.signal });
    if (!reply.ok) throw new Error(`${path}: ${reply.status}`);
    return await reply.json();
  } finally {
    clearTimeout(timer);
  }
}

//  ------------------------------------------------------------------------------------------------
//  Text

/** @param {number} number */
const count = (number) => Math.round(number).toLocaleString('en');

/** @param {number} number @param {string} one */
const many = (number, one) => `${count(number)} ${one}${number === 1 ? '' : 's'}`;

/** @param {number} bytes */
function size(bytes) {
  let unit = 0;
  for (; bytes >= 999.5 && unit < 5; unit++) bytes /= 1000;
  return `${unit && bytes < 10 ? bytes.toFixed(1) : Math.round(bytes)} ${['bytes', 'kB', 'MB', 'GB', 'TB', 'PB'][unit]}`;
}

/** @param {number | null | undefined} ns */
function duration(ns) {
  if (typeof ns !== 'number') return '–';
  if (ns < 999500) return `${(ns / 1000).toPrecision(ns < 1000 ? 1 : 2 + Number(ns >= 99500))} µs`;
  if (ns < 999.5e6) return `${(ns / 1e6).toPrecision(3)} ms`;
  return `${(ns / 1e9).toPrecision(3)} s`;
}

/** @param {number} ms */
function period(ms) {
  const seconds = Math.round(ms / 1000);
  if (seconds < 100) return `${seconds} s`;
  if (seconds < 6000) return `${Math.round(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86400)} days`;
}

//  Text as stored: signs that cannot be seen, or that turn the direction of others, become their numbers.
//  cut: its end is missing, perhaps within a letter.
/** @param {Stored} stored @param {boolean} [cut] */
function visible(stored, cut = false) {
  let text = stored;
  if (typeof text !== 'string') {
    const bytes = Uint8Array.from(atob(text.base64), (letter) => letter.charCodeAt(0));
    try {
      text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: cut });
    } catch {
      return Array.from(bytes, (byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
    }
  }
  return text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (sign) => `\\u{${/** @type {number} */ (sign.codePointAt(0)).toString(16)}}`);
}

//  ------------------------------------------------------------------------------------------------
//  Elements

/** @param {Element} element @param {string} text */
function say(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** @param {string} name @param {string} [kind] @param {string} [text] */
function make(name, kind = '', text = '') {
  const element = document.createElement(name);
  element.className = kind;
  element.textContent = text;
  return element;
}

//  Makes the children of an element one for each item, and keeps those that are there: the focus may be on one.
/**
 * @template T
 * @param {Element} parent
 * @param {T[]} items
 * @param {(item: T) => string} keyOf
 * @param {() => HTMLElement} create
 * @param {(element: HTMLElement, item: T) => void} fill
 */
function keep(parent, items, keyOf, create, fill) {
  const wanted = new Set(items.map(keyOf));
  /** @type {Map<string, HTMLElement>} */
  const there = new Map();
  for (const child of /** @type {HTMLElement[]} */ ([...parent.children]))
    if (wanted.has(child.dataset.key ?? '')) there.set(child.dataset.key ?? '', child);
    else child.remove();
  let at = parent.firstElementChild;
  for (const item of items) {
    const element = there.get(keyOf(item)) ?? create();
    element.dataset.key = keyOf(item);
    fill(element, item);
    if (element === at) at = at.nextElementSibling;
    else parent.insertBefore(element, at);
  }
}

/** @param {string} id @param {string[][]} rows @param {string[]} kinds @param {string} none */
function fillRows(id, rows, kinds, none) {
  const create = () => {
    const row = make('tr');
    if (rows.length) row.append(...kinds.map((kind) => make('td', kind)));
    else row.append(Object.assign(make('td', 'empty'), { colSpan: kinds.length }));
    return row;
  };
  const numbered = rows.length ? rows.map((cells, at) => ({ at: String(at), cells })) : [{ at: 'none', cells: [none] }];
  keep($(id), numbered, (row) => row.at, create,
    (element, row) => row.cells.forEach((text, at) => say(element.children[at], text)));
}

//  ------------------------------------------------------------------------------------------------
//  The cluster

/** @param {State} now */
function showState(now) {
  const unsafe = now.findings.filter((finding) => finding.unsafe).length;
  const findings = [...now.findings, ...warnings(now)];
  const faults = findings.filter(({ level }) => level === 'fault' || level === 'warning').length;
  let text = `${overview ? 'Healthy and safe' : 'Safe'}: any one member can stop without data loss`;
  if (!now.ready) text = `${now.name} is not serving requests`;
  else if (now.health?.unavailable) text = `Unavailable: no answer from ${many(now.health.unavailable, 'partition')}`;
  else if (!now.safe && unsafe) text = 'Not safe: losing a member could lose data or the quorum';
  else if (!now.safe) text = 'Not safe: the cluster state is unknown';
  else if (faults) text = `Safe, but ${faults > 1 ? `${faults} problems need` : 'a problem needs'} attention`;
  say($('verdict'), text);
  $('verdict').dataset.state = !now.ready || now.health?.unavailable ? 'bad'
    : now.safe && !faults ? 'good' : 'warn';
  document.title = `${now.ready && now.safe ? '' : '⚠ '}${table?.cluster_name || 'zgrid'}: ${text.split(':')[0]}`;
  for (const element of document.querySelectorAll('.here')) say(element, visible(now.name));
  const words = /** @type {Record<string, string>} */ ({ fault: 'Problem', warning: 'Warning', hint: 'Hint', quiet: 'Note' });
  keep($('findings'), findings, (finding) => finding.name + finding.text, () => {
    const item = make('li');
    item.append(make('b'), make('span'));
    return item;
  }, (item, finding) => {
    item.className = finding.level;
    say(item.children[0], `${words[finding.level] ?? finding.level}: `);
    say(item.children[1], visible(finding.text));
  });
  showMaster(now);
  showBackup(now);
  showMembers(now);
}

/** @param {State} now */
function warnings({ members }) {
  const isUp = (/** @type {string} */ name) => members.some((member) => member.name === name && member.status === 'UP');
  const silent = (overview?.incomplete ?? []).filter(isUp);
  const found = (overview?.warnings ?? []).map(({ certain, text }, at) => (
    { name: String(at), level: certain ? 'warning' : 'hint', text: text.replaceAll('`', '') }));
  if (silent.length)
    found.push({ name: 'incomplete', level: 'quiet', text: `some statistics of ${silent.join(', ')} are missing; `
      + 'check for a node.client port that this member cannot reach' });
  return found;
}

/** @param {Finding[]} findings */
function hasQuorum(findings) {
  return !findings.some(({ name }) => name === 'no coordinator');
}

//  Only a cluster in sentinel mode has a master.
/** @param {State} now */
function showMaster(now) {
  const master = now.members.find((member) => member.master);
  $('master').hidden = !master;
  if (master && !hasQuorum(now.findings))
    say($('master'), 'Master: unknown, because this member has no quorum');
  else if (master)
    say($('master'), `Master: ${visible(master.name)} at ${visible(master.redis)}`
      + (master.status === 'SUSPECT' ? ', unreachable' : ''));
}

/** @param {State} now */
function showBackup({ health }) {
  const age = health?.last_backup ? Math.max(0, Date.now() - health.last_backup * 1000) : null;
  say($('backup'), !health ? '' : age === null ? 'Last backup: never' : `Last backup: ${period(age)} ago`);
  $('backup').className = age !== null && age > BACKUP_MS ? 'old' : '';
}

/** @param {Element} cell @param {string} text @param {number | null} share @param {boolean} [mayBeFull] */
function showMeter(cell, text, share, mayBeFull = false) {
  const { dataset, style } = /** @type {HTMLElement} */ (cell);
  say(cell, share === null ? text : `${text} (${Math.floor(share * 100)}%)`);
  if (share === null) delete dataset.state;
  else dataset.state = share >= FULL && !mayBeFull ? 'warn' : 'good';
  style.setProperty('--share', `${Math.min(100, (share ?? 0) * 100)}%`);
}

//  Memory is shown against the limit that is closest to being reached.
/** @param {Element} memory @param {Element} disk @param {Usage | undefined} usage */
function showUsage(memory, disk, usage) {
  if (!usage) {
    for (const cell of [memory, disk]) showMeter(cell, '–', null);
    return;
  }
  const [closest] = [
    { used: usage.memory_bytes, limit: usage.memory_limit, format: size, unit: '' },
    { used: usage.process_bytes, limit: usage.process_limit, format: size, unit: ' resident' },
    { used: usage.entries, limit: usage.entries_limit, format: count, unit: ' entries' },
  ].filter(({ limit }) => limit).sort((a, b) => b.used / b.limit - a.used / a.limit);
  if (closest) {
    const { used, limit, format, unit } = closest;
    showMeter(memory, `${format(used)} of ${format(limit)}${unit}`, used / limit, usage.evicts > 0);
  } else showMeter(memory, `${size(usage.memory_bytes)}, no limit`, null);
  const used = usage.disk_bytes - usage.disk_free_bytes;
  if (usage.disk_bytes) showMeter(disk, `${size(used)} of ${size(usage.disk_bytes)}`, used / usage.disk_bytes);
  else showMeter(disk, 'No persistence', null);
}

/** @param {string} a @param {string} b */
const inOrder = (a, b) => a.localeCompare(b, 'en', { numeric: true });

//  Gives new members a colour. False: there are more members than colours, and none has one.
/** @param {Member[]} members */
function paint(members) {
  const names = members.filter((member) => !member.witness).map((member) => member.name).sort(inOrder);
  for (const name of [...paints.keys()]) if (!names.includes(name)) paints.delete(name);
  if (names.length > COLOURS) paints.clear();
  else
    for (const name of names.filter((one) => !paints.has(one))) {
      const taken = new Set(paints.values());
      paints.set(name, [...Array(COLOURS).keys()].findIndex((colour) => !taken.has(colour)));
    }
  return names.length <= COLOURS;
}

/** @param {string} name */
function choose(name) {
  chosen = chosen === name ? null : name;
  if (state) showMembers(state);
  drawMap();
}

/** @param {State} now */
function showMembers({ members, findings }) {
  paint(members);
  const quarantined = findings.filter(({ name }) => name.startsWith('quarantined')).map(({ member }) => member);
  const words = /** @type {Record<string, string>} */ ({ UP: 'Up', SUSPECT: 'Unreachable', LEAVING: 'Leaving' });
  const sorted = [...members].sort((a, b) => inOrder(a.name, b.name));
  keep($('members-rows'), sorted, (member) => member.id, () => {
    const row = make('tr');
    const name = make('th');
    const button = make('button');
    name.setAttribute('scope', 'row');
    button.setAttribute('type', 'button');
    button.addEventListener('click', () => choose(button.dataset.name ?? ''));
    name.append(button);
    row.append(name, ...['', 'meter', 'meter', 'number minor', 'number minor', 'minor', 'minor']
      .map((kind) => make('td', kind)));
    return row;
  }, (row, member) => {
    const button = /** @type {HTMLElement} */ (row.children[0].firstChild);
    const own = paints.get(member.name);
    const role = (member.master && hasQuorum(findings) ? ', master' : '')
      + (member.name === table?.coordinator ? ', coordinator' : '');
    const status = quarantined.includes(member.name) ? 'Quarantined' : words[member.status] ?? member.status;
    row.className = member.status;
    button.dataset.name = member.name;
    button.setAttribute('aria-pressed', String(chosen === member.name));
    if (own !== undefined) button.style.setProperty('--own', `var(--m${own})`);
    else button.style.removeProperty('--own');
    const [, stateCell, memory, disk, ...others] = row.children;
    say(button, visible(member.name));
    say(stateCell, status + role);
    showUsage(memory, disk, overview?.usage.rows.find((usage) => usage.member === member.name));
    [count(member.primaries), count(member.copies), visible(member.zone ?? ''), visible(member.release ?? '')]
      .forEach((text, column) => say(others[column], text));
  });
}

//  ------------------------------------------------------------------------------------------------
//  The application

//  Fills a table whose columns have the classes of its header. Columns that are listed in `names` hold stored text.
/**
 * @template T
 * @param {string} id
 * @param {Rows<T>} data
 * @param {number[]} names
 * @param {string} none
 * @param {(row: T) => string[]} cellsOf
 */
function showRows(id, { rows, hidden, more }, names, none, cellsOf) {
  const head = /** @type {HTMLElement} */ ($(`${id}-rows`).previousElementSibling);
  const kinds = [...head.children[0].children].map((cell, at) => cell.className + (names.includes(at) ? ' key' : ''));
  fillRows(`${id}-rows`, rows.map(cellsOf), kinds, hidden ? 'None that you may read' : none);
  say($(`${id}-note`), [hidden && `Names are hidden in ${many(hidden, 'row')}, because you may not read the map.`,
    more && 'There are more.'].filter(Boolean).join(' '));
}

/** @param {string} id @param {number} column @param {boolean[]} isAlarming One for each row. */
function highlight(id, column, isAlarming) {
  isAlarming.forEach((yes, at) => {
    /** @type {HTMLElement} */ ($(`${id}-rows`).children[at].children[column]).dataset.state = yes ? 'warn' : 'good';
  });
}

/** @param {Entry} row */
const mapOf = (row) => (row.hidden ? HIDDEN : visible(row.map));

//  Long keys are cut by the member.
/** @param {Entry} row @param {number} [limit] */
function keyOf(row, limit = 64) {
  const cut = row.key_size > limit;
  return visible(row.key, cut) + (cut ? ` … (${size(row.key_size)})` : '');
}

/** @param {Entry & Client} row */
function clientOf({ hidden, address, user, name }) {
  return hidden ? HIDDEN : [name, user, address].filter(Boolean).map((text) => visible(text ?? '')).join(', ');
}

/** @param {Slow} row */
function commandOf(row) {
  if (row.hidden) return `${row.op} ${HIDDEN}`;
  const command = row.script ? row.command.replace(row.script, `${row.script.slice(0, 8)}…`) : row.command;
  return visible(row.source ? `${command} — ${row.source.replace(/^(.{48}).+/u, '$1…')}` : command);
}

/** @param {number} perMinute */
const perSecond = (perMinute) => (perMinute && perMinute < 600 ? (perMinute / 60).toFixed(1) : count(perMinute / 60));

/** @param {Rows<Queue>} queues */
function showQueues(queues) {
  const isStuck = (/** @type {Queue} */ row) => row.state === 'no workers' || row.state === 'stalled';
  const rank = (/** @type {Queue} */ row) => (isStuck(row) ? 0 : row.state === 'not consumed' ? 2 : 1);
  queues.rows.sort((a, b) => rank(a) - rank(b));
  showRows('queues', queues, [0, 1], 'No queues, lists or consumer groups', (row) => [
    row.hidden ? HIDDEN : visible(row.key) + (row.type === 'group' ? ` (${visible(row.group)})` : ''), mapOf(row), row.type,
    row.state, ...[row.ready, row.leased, row.delayed, row.dead, row.blocked].map(count),
    perSecond(row.added_per_min), perSecond(row.removed_per_min)]);
  highlight('queues', 3, queues.rows.map(isStuck));
}

/** @param {Overview} now */
function showHolders({ locks, kept, lapses }) {
  const names = (/** @type {Holding} */ row) => [keyOf(row, HELD_KEY_MAX), mapOf(row), clientOf(row) || '–'];
  const times = (/** @type {Holding} */ row) => [row.acquired_at ? period(row.age_s * 1000) : '–',
    row.renewed_at ? `${period(row.idle_s * 1000)} ago` : '–'];
  showRows('locks', locks, [0, 1], 'No locks are held', (row) => [...names(row), row.state, ...times(row),
    period(row.expires_s * 1000), count(row.waiters)]);
  highlight('locks', 3, locks.rows.map((row) => row.state === 'revoked'));
  showRows('kept', kept, [0, 1], 'No kept entries', (row) => [...names(row), ...times(row),
    row.ttl_ms < 1000 ? `${row.ttl_ms} ms` : period(row.ttl_ms)]);
  showRows('lapses', lapses, [0, 1], 'No recent lapses', (row) => [...names(row), row.type,
    row.cause + (row.omitted ? ` (and ${many(row.omitted, 'unlisted lapse')})` : ''),
    `${period(Math.max(0, Date.now() - row.at * 1000))} ago`]);
}

/** @param {Overview} now */
function showOverview(now) {
  overview = now;
  showQueues(now.queues);
  showHolders(now);
  showRows('slow', now.slow, [2], 'No slow commands', (row) => [period(Math.max(0, Date.now() - row.at)),
    duration(row.took_ns), commandOf(row), clientOf(row)]);
  showRows('watchers', now.watchers, [0], 'No watchers', (row) => [
    mapOf(row) + (row.hidden || row.scope === 'map' ? '' : ` ${visible(row.key)}${row.scope === 'prefix' ? '*' : ''}`),
    clientOf(row), row.state, row.lag_ms < 1000 ? `${row.lag_ms} ms` : period(row.lag_ms),
    row.expiry_percent < 100 ? `${row.expiry_percent}%` : 'expired']);
  highlight('watchers', 2, now.watchers.rows.map((row) => row.state === 'behind'));
  now.maps.rows.sort((a, b) => b.used_bytes - a.used_bytes);
  showRows('maps', now.maps, [0], 'No maps', (row) => [mapOf(row), count(row.entries), size(row.used_bytes),
    row.get_hits + row.get_misses ? `${Math.round(100 * row.get_hits / (row.get_hits + row.get_misses))}%` : '–',
    count(row.evicted)]);
  showRows('hot', now.hot, [0, 1], 'No hot keys', (row) => [mapOf(row), keyOf(row), count(row.per_s), count(row.writes)]);
  showRows('big', now.big, [0, 1], 'No large entries', (row) => [mapOf(row), keyOf(row), size(row.bytes),
    row.kept ? 'with its owner' : row.ttl_ms ? period(row.ttl_ms) : 'never']);
  if (state) showState(state);
}

//  A member that does not answer delays this, so the rest of the page does not wait for it.
async function collect() {
  if (isCollecting) return;
  isCollecting = true;
  try {
    showOverview(await ask('/api/overview'));
  } catch (fault) {
    overview = null; // Old figures are no evidence of health
    console.warn(fault);
  } finally {
    isCollecting = false;
  }
}

//  ------------------------------------------------------------------------------------------------
//  The map of partitions

//  Squares as large as fit.
function layOut() {
  const width = map.clientWidth;
  const squares = table?.table.length ?? 0;
  for (pitch = 26; pitch > 3; pitch--) {
    columns = Math.max(1, Math.floor(width / pitch));
    if (Math.ceil(squares / columns) * pitch <= 480) break;
  }
  columns = Math.max(1, Math.floor(width / pitch));
  const height = Math.ceil(squares / columns) * pitch;
  const ratio = devicePixelRatio;
  map.style.height = `${height}px`;
  if (map.width !== Math.round(width * ratio)) map.width = Math.round(width * ratio);
  if (map.height !== Math.round(height * ratio)) map.height = Math.round(height * ratio);
  return ratio;
}

//  Large squares tell everything: above the primary, below the other copies. Small ones have one colour.
function drawMap() {
  const pen = map.getContext('2d');
  if (!table || !pen) return;
  const ratio = layOut();
  const style = getComputedStyle(document.documentElement);
  const colour = (/** @type {string} */ name) => style.getPropertyValue(`--${name}`);
  const members = state?.members ?? [];
  const coloured = paint(members);
  const own = new Map(members.map(({ name }) => [name, colour(coloured ? `m${paints.get(name)}` : 'a')]));
  const tones = { idle: colour('idle'), bad: colour('bad'), warn: colour('warn'), text: colour('text') };
  const large = pitch >= 10;
  const side = pitch - (large ? 3 : pitch > 3 ? 1 : 0);
  const upper = large ? Math.round(side * 0.6) : side;
  const wanted = table.copies_now;
  pen.setTransform(ratio, 0, 0, ratio, 0, 0);
  pen.clearRect(0, 0, map.clientWidth, map.clientHeight);
  table.table.forEach(([, , primary, copies, learner], at) => {
    const x = (at % columns) * pitch;
    const y = Math.floor(at / columns) * pitch;
    const tone = (/** @type {string} */ name) => (chosen && chosen !== name ? tones.idle : own.get(name) ?? tones.idle);
    if (primary === null || unavailable.has(at)) {
      pen.fillStyle = tones.bad;
      pen.fillRect(x, y, side, side);
      if (large) pen.clearRect(x + 3, y + 3, side - 6, side - 6);
      return;
    }
    pen.globalAlpha = !large && chosen && chosen !== primary && copies.includes(chosen) ? 0.45 : 1;
    pen.fillStyle = !large && !chosen && copies.length < wanted ? tones.warn
      : tone(!large && chosen && copies.includes(chosen) ? chosen : primary);
    pen.fillRect(x, y, side, upper);
    pen.globalAlpha = 1;
    if (!large) {
      if (learner && !chosen) {
        pen.fillStyle = tones.text;
        pen.fillRect(x, y, Math.ceil(side / 2), Math.ceil(side / 2));
      }
      return;
    }
    const others = copies.filter((name) => name !== primary);
    const places = Math.max(wanted - 1, others.length + Number(learner !== null));
    const wide = (side + 1) / places;
    for (let place = 0; place < places; place++) {
      const name = others[place] ?? (place === others.length ? learner : null);
      const left = x + place * wide;
      if (!name) continue;
      pen.fillStyle = tone(name);
      pen.fillRect(left, y + upper + 1, wide - 1, side - upper - 1);
      if (place >= others.length) pen.clearRect(left + 1, y + upper + 2, wide - 3, side - upper - 3);
    }
  });
  say($('map-key'), explain(large, coloured));
}

//  What the squares mean.
/** @param {boolean} large @param {boolean} coloured */
function explain(large, coloured) {
  const choice = coloured ? '' : ' Select a member to highlight its partitions.';
  if (large)
    return 'Each square is a partition: its primary is on top, and its other replicas are below. '
      + `A hollow replica is still being copied, and a gap is a missing replica.${choice}`;
  if (chosen) return `Each square is a partition. ${visible(chosen)} is the primary of dark ones and a replica of pale ones.`;
  return `Each square is a partition${coloured ? ' in the colour of its primary' : ''}.${choice} `
    + 'Brown ones are under-replicated, red ones are unavailable, and a dark corner marks a migration.';
}

/** @param {Table} now */
function showTable(now) {
  table = now;
  lookup.max = String(now.table.length - 1);
  unavailable = new Set(now.unavailable);
  const short = now.table.filter((row) => !unavailable.has(row[0]) && row[3].length < now.copies_now).length;
  const made = now.table.filter((row) => row[4] !== null).length;
  say($('partitions-sum'), [`${many(now.table.length, 'partition')} with ${many(now.copies_now, 'replica')} each`,
    unavailable.size && `${count(unavailable.size)} unavailable`, short && `${count(short)} under-replicated`,
    made && `${count(made)} migrating`, unavailable.size + short + made === 0 && 'all in sync'].filter(Boolean).join('; '));
  drawMap();
  showPartition();
}

function showPartition() {
  const row = table?.table[Number(lookup.value)];
  if (!row || row[2] === null) {
    say($('partition-text'), row ? 'All replicas are lost, so the partition is unavailable.' : 'There is no such partition.');
    return;
  }
  const others = row[3].filter((name) => name !== row[2]).map((name) => visible(name));
  const copies = `${others.length > 1 ? 'replicas' : 'replica'}: ${others.join(', ')}`;
  say($('partition-text'), [`Primary: ${visible(row[2])}`, others.length ? copies : 'no other replica',
    row[4] !== null && `migrating to ${visible(row[4])}`, unavailable.has(row[0]) && 'unavailable'].filter(Boolean).join('; '));
}

function showMoves() {
  const active = new Map((state?.moves.active ?? []).map((move) => [move.partition, move]));
  const { total = 0, left = 0, paused = false } = state?.moves ?? {};
  const rows = (table?.table ?? []).filter((row) => row[4] !== null || active.has(row[0])).map((row) => {
    const move = active.get(row[0]);
    const share = move?.total ? Math.min(100, Math.floor(move.bytes / move.total * 100)) : 0;
    const progress = move ? `${move.state}${move.total ? `, ${share} % of ${size(move.total)}` : ''}`
      : `in progress; see the dashboard of ${visible(row[2] ?? '')}`;
    return [String(row[0]), visible(row[2] ?? '–'), visible(move?.to ?? row[4] ?? '–'), progress];
  });
  const all = /** @type {HTMLProgressElement} */ ($('moves-all'));
  $('moves').hidden = rows.length === 0 && left === 0;
  all.hidden = total === 0;
  all.max = total || 1;
  all.value = total - left;
  say($('moves-sum'), [total ? `${count(total - left)} of ${many(total, 'migration')} done` : 'Rebuilding replicas',
    paused && 'paused', rows.length > MOVES && `${count(rows.length)} in progress, showing the first ${MOVES}`]
    .filter(Boolean).join('; '));
  fillRows('moves-rows', rows.slice(0, MOVES), ['', '', '', ''], 'None in progress');
}

//  ------------------------------------------------------------------------------------------------
//  Activity

//  The next 1, 2 or 5 with zeros.
/** @param {number} most */
function round(most) {
  const ten = 10 ** Math.floor(Math.log10(Math.max(most, 1)));
  return /** @type {number} */ ([1, 2, 5, 10].map((step) => step * ten).find((limit) => limit >= most));
}

/** @param {number} value */
const rateLabel = (value) => `${value.toLocaleString('en', { notation: 'compact' })}/s`;

/** @param {number} ns */
function latencyLabel(ns) {
  const unit = Math.min(3, Math.floor(Math.log10(ns) / 3));
  return ns ? `${ns / 1000 ** unit} ${['ns', 'µs', 'ms', 's'][unit]}` : '0';
}

/** @param {string} id @param {(number | null)[][]} lines @param {number} least @param {(value: number) => string} label */
function drawLines(id, lines, least, label) {
  const top = round(Math.max(least, ...lines.flat().map((value) => value ?? 0)));
  [top, top / 2, 0].forEach((value, at) => say($(`${id}-axis`).children[at], label(value)));
  const places = Number(moment.max);
  lines.forEach((values, line) => {
    let path = '';
    let open = false;
    values.forEach((value, at) => {
      const x = places - values.length + 1 + at;
      if (value !== null) path += `${open ? 'L' : 'M'}${x} ${(100 - value / top * 100).toFixed(1)}`;
      open = value !== null;
    });
    $(id).children[line + 1].setAttribute('d', path);
  });
  $(id).children[3].setAttribute('d', Number(moment.value) < places ? `M${moment.value} 0V100` : '');
}

function showPast() {
  if (!past) return;
  const ago = Number(moment.max) - Number(moment.value);
  const at = past.reads.length - 1 - ago;
  const when = ago ? `${period(ago * past.step_ms)} ago` : 'now';
  const rate = (/** @type {number | null | undefined} */ value) => (typeof value === 'number' ? count(value) : '–');
  const reads = rate(past.reads[at]);
  const writes = rate(past.writes[at]);
  const late = duration(past.p99_ns[at]);
  say($('reads'), reads);
  say($('writes'), writes);
  say($('p50'), duration(past.p50_ns[at]));
  say($('p99'), late);
  say($('moment-text'), when);
  moment.setAttribute('aria-valuetext', `${when}: ${reads} reads and ${writes} writes per second, p99 latency ${late}`);
  drawLines('rates', [past.reads, past.writes], 10, rateLabel);
  drawLines('times', [past.p50_ns, past.p99_ns], 10000, latencyLabel);
}

//  ------------------------------------------------------------------------------------------------
//  Events

//  Joins similar ones: a member that fails makes one for each of its partitions.
/** @param {Happening[]} events @param {boolean} counted False if the server may report the same events too. */
function takeEvents(events, counted = true) {
  for (const what of events) {
    if (what.lost) takeEvents([{ at: Date.now(), node: what.node, event: 'events lost', text: many(what.lost, 'event') }]);
    const passing = what.event === 'move' && what.state !== 'done' && what.state !== 'aborted';
    if (what.event === undefined || what.event === 'view' || passing) continue;
    const key = [what.event, what.member, what.state, what.text].join('\n');
    let group = groups.find((one) => one.key === key && what.at - one.at < TOGETHER);
    if (!group) {
      group = { key, at: what.at, count: 0, what, partitions: new Set() };
      groups.unshift(group);
    }
    if (counted) group.count++;
    if (what.partition !== undefined) group.partitions.add(what.partition);
  }
  groups = groups.sort((a, b) => b.at - a.at).slice(0, GROUPS);
}

//  Lists the membership changes since the last poll. Only the coordinator has events for them, and even there the
//  events of a failover can push them out of the server's log before the page has read them.
/** @param {State} before @param {State} now */
function compare(before, now) {
  const words = /** @type {Record<string, string>} */ ({ SUSPECT: 'member suspect', UP: 'member back' });
  const known = new Map(before.members.map((member) => [member.id, member]));
  const what = { at: Date.now(), node: now.name };
  for (const { id, name, status } of now.members) {
    const was = known.get(id)?.status;
    known.delete(id);
    if (was === undefined) takeEvents([{ ...what, event: 'member added', member: name }], false);
    else if (was !== status) takeEvents([{ ...what, event: words[status] ?? 'member leaving', member: name }], false);
  }
  for (const { name } of known.values()) takeEvents([{ ...what, event: 'member forgotten', member: name }], false);
}

//  An event as a sentence, without its full stop. The names are those of event.def.
/** @param {Happening} what @param {string} where */
function sentence(what, where) {
  const member = what.member ? visible(what.member) : 'a member';
  const text = visible(what.text ?? '');
  /** @type {Record<string, string>} */
  const sentences = {
    coordinator: `${member} became the coordinator`,
    'member added': `${member} joined the cluster`,
    'member suspect': `${member} became unreachable`,
    'member back': `${member} is reachable again`,
    'member quarantined': `${member} was quarantined because it is slow or its connections to other members fail`,
    'member leaving': `${member} is leaving the cluster`,
    'member forgotten': `${member} was removed from the cluster`,
    'member unsupported': `Messages from ${member} are ignored, because ${text}`,
    failover: `${member} took over ${where} in a failover`,
    learner: `${member} started copying ${where}`,
    joined: `${member} is now in sync for ${where}`,
    removed: `${member} is no longer a replica of ${where}`,
    handover: `${member} became the primary for ${where}`,
    voters: `The change of voters ${text === 'begun' ? 'started' : 'finished'}`,
    'partition lost': `All in-sync replicas of ${where} were lost`,
    'partition unavailable': `Service stopped for ${where} until a member with the data on disk returns`,
    'partition back': `Service resumed for ${where}`,
    'partition wiped': `${member} recreated ${where} with no data`,
    'partition recovered': `${member} recovered ${where} from disk; recent writes may be missing`,
    refused: `A message from another process was rejected: ${text}`,
    admin: `An administrator ran “${text}”`,
    move: `The migration of ${where} to ${member} ${what.state === 'done' ? 'finished' : 'was aborted'}`,
    lease: text === 'lost' ? `${member} lost its quorum and stopped serving` : `${member} is serving again`,
    alarm: `${member} raised an alarm: ${text}`,
    'alarm over': `${member} cleared an alarm: ${text}`,
    'under-replicated': `${many(Number(text), 'partition')} became under-replicated`,
    replicated: 'All partitions are fully replicated again',
    'foreign cluster': `A different cluster was detected at ${text}`,
    'format level': `The cluster moved to format level ${text}`,
    founded: `${member} bootstrapped a new cluster`,
    'events lost': `${text} could not be retrieved`,
  };
  const event = what.event ?? '';
  const details = [what.member && member, text, where].filter(Boolean).join(', ');
  return sentences[event] ?? `Event “${visible(event)}” occurred${details && `: ${details}`}`;
}

/** @param {Group} group */
function describe({ what, partitions, count: times }) {
  const some = [...partitions].sort((a, b) => a - b);
  let where = some.length ? `partition${some.length > 1 ? 's' : ''} ${some.join(', ')}` : '';
  if (some.length > 3) where = many(some.length, 'partition');
  return `${sentence(what, where)}${!where && times > 1 ? ` (${times} times)` : ''}.`;
}

function showEvents() {
  const now = Date.now();
  keep($('events'), groups, (group) => `${group.at}\n${group.key}`, () => {
    const item = make('li');
    item.append(make('time'), make('span'));
    return item;
  }, (item, group) => {
    const { at } = group;
    const when = new Date(at);
    item.children[0].setAttribute('datetime', when.toISOString());
    say(item.children[0], now - at < 80000000 ? when.toLocaleTimeString() : when.toLocaleString());
    say(item.children[1], describe(group));
  });
  $('events-none').hidden = groups.length > 0;
}

async function listen() {
  for (let more = true; more;) {
    const said = await ask(`/api/events?after=${heard}`);
    if (said.newest < heard) groups = [];
    takeEvents(said.events);
    heard = said.last;
    more = said.last < said.newest;
  }
}

//  ------------------------------------------------------------------------------------------------
//  Asking

/**
 * @param {{name: string, version: string, uptime_ms: number, entries: number, used_bytes: number,
 *   index_bytes: number}} stats
 */
function showStats(stats) {
  if (stats.uptime_ms < uptime) {
    heard = 0;
    groups = [];
  }
  uptime = stats.uptime_ms;
  say($('source'), [table?.cluster_name && visible(table.cluster_name), `served by ${visible(stats.name)}`,
    `zgrid ${visible(stats.version)}, up for ${period(uptime)}`].filter(Boolean).join(' · '));
  say($('memory'), `${size(stats.used_bytes + stats.index_bytes)} used by ${count(stats.entries)} entries, including replicas`);
}

//  The table grows with the cluster: it is read when it has changed, and a tenth of the time at most.
async function readTable() {
  if (!state || Date.now() < tableDue) return;
  if (table && table.version === state.version && unavailable.size === (state.health?.unavailable ?? 0)) return;
  const begun = Date.now();
  const said = await ask('/api/cluster');
  tableDue = Date.now() + 9 * (Date.now() - begun);
  if (said.table) showTable(said);
}

async function look() {
  /** @type {State} */
  const now = await ask('/api/state');
  //  A member without a cluster knows less
  now.members ??= [];
  now.findings ??= [];
  now.moves ??= { active: [], total: 0, left: 0, paused: false };
  if (state) compare(state, now);
  state = now;
  answered = Date.now();
  await readTable();
  showState(state);
  showMoves();
  collect();
  const [stats, history] = await Promise.all(['stats', 'history'].map((path) => ask(`/api/${path}`)));
  showStats(stats);
  past = history;
  showPast();
  await listen();
  showEvents();
}

async function watch() {
  try {
    if (!document.hidden) await look();
  } catch (fault) {
    if (Date.now() - answered > 2 * STEP) {
      const since = new Date(answered).toLocaleTimeString();
      say($('verdict'), `No response from ${state ? visible(state.name) : 'this member'} since ${since}`);
      $('verdict').dataset.state = 'bad';
      document.title = '⚠ zgrid: no response';
    }
    console.warn(fault);
  }
  setTimeout(watch, STEP);
}

/** @param {PointerEvent} event */
function pointAtPartition(event) {
  const at = Math.floor(event.offsetY / pitch) * columns + Math.floor(event.offsetX / pitch);
  if (!table || at >= table.table.length) return;
  lookup.value = String(at);
  showPartition();
}

/** @param {PointerEvent} event */
function pointAtMoment(event) {
  const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
  moment.value = String(Math.round((event.clientX - box.left) / box.width * Number(moment.max)));
  showPast();
}

map.addEventListener('pointermove', pointAtPartition);
map.addEventListener('pointerdown', pointAtPartition);
lookup.addEventListener('input', showPartition);
$('lookup').addEventListener('submit', (event) => event.preventDefault());
moment.addEventListener('input', showPast);
for (const id of ['rates', 'times']) {
  $(id).addEventListener('pointermove', pointAtMoment);
  $(id).addEventListener('pointerleave', () => {
    moment.value = moment.max;
    showPast();
  });
}
let width = 0;
new ResizeObserver(() => {
  if (width !== map.clientWidth) drawMap();
  width = map.clientWidth;
}).observe(map);
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', drawMap);
watch();
