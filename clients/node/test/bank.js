//  bank: moves money between accounts until the standard input ends. Usage: bank.js [URL] NAME
//  It prints the outcome of each transfer (ok, maybe or failed), and after every fifth one the total of all accounts.
//  SPDX-License-Identifier: MPL-2.0
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Grid, Maybe, ZgridError } from '../index.js';

const ACCOUNTS = Array.from({ length: 10 }, (_, number) => `a${number}`);
const NAME = process.argv.at(-1);
const grid = new Grid(process.argv.length > 3 ? process.argv[2] : undefined, { codec: 'json' });
let ended = false;
process.stdin.on('end', () => {
  ended = true;
}).resume();

async function transfer(tx) {
  const [accounts, transfers] = [tx.map('accounts'), tx.map('transfers')];
  const first = randomInt(10);
  const [source, target, amount] = [ACCOUNTS[first], ACCOUNTS[(first + randomInt(1, 10)) % 10], randomInt(1, 10)];
  accounts.set(source, await accounts.get(source) - amount);
  accounts.set(target, await accounts.get(target) + amount);
  transfers.set(NAME, (await transfers.get(NAME) ?? 0) + 1);
}

async function total(tx) {
  return [...(await tx.map('accounts').getMany(ACCOUNTS)).values()].reduce((sum, balance) => sum + balance, 0);
}

function outcomeOf(fault) {
  if (!(fault instanceof ZgridError)) throw fault;
  return fault instanceof Maybe ? 'maybe' : 'failed';
}

for (let round = 1; !ended; round++) {
  console.log(await grid.transact(transfer).then(() => 'ok', outcomeOf));
  if (round % 5 === 0) await grid.transact(total).then((sum) => console.log(`total ${sum}`), outcomeOf);
  await sleep(10);
}
await grid.close();
