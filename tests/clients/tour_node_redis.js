// tour_node_redis.js -- node-redis with its default settings, which are RESP3, on all nodes, then the same tour in RESP2.
'use strict';
const assert = require('assert');
const {createClient, WatchError} = require('redis');
const {part, take, ports, tls} = require('./tour');

// What the library makes of maps differs by protocol version in the object's prototype only.
const same = (got, want) => assert.deepStrictEqual(JSON.parse(JSON.stringify(got)), want);

part('strings', async ([a, b, c]) => {
  assert.strictEqual(await a.set('s', 'one', {expiration: {type: 'EX', value: 100}, condition: 'NX'}), 'OK');
  assert.strictEqual(await b.set('s', 'two', {condition: 'NX'}), null);
  assert.strictEqual(await c.get('s'), 'one');
  assert.strictEqual(await c.getSet('s', 'three'), 'one');
  assert.strictEqual(await a.mSet({m1: '1', m2: '2'}), 'OK');
  same(await b.mGet(['m1', 'none', 'm2']), ['1', null, '2']);
  assert.strictEqual(await c.incrBy('n', 41), 41);
  assert.strictEqual(await a.incrByFloat('n', 0.5), '41.5');
  assert.strictEqual(await b.expire('n', 100), 1);
  assert.ok(await c.ttl('n') > 90);
});

part('hashes', async ([a, b]) => {
  assert.strictEqual(await a.hSet('h', {name: 'ann', age: 30}), 2);
  same(await b.hGetAll('h'), {name: 'ann', age: '30'});
  assert.strictEqual(await b.hIncrBy('h', 'age', 2), 32);
  assert.strictEqual(await a.hExists('h', 'none'), 0);
  let count = 0;
  for await (const entries of b.hScanIterator('h'))
    count += entries.length;
  assert.strictEqual(count, 2);
});

// What came after Redis 7.0: by the library's functions where it has them, else as words.
part('newer commands', async ([a, b, c]) => {
  assert.strictEqual(await a.hSetEx('hx', {one: '1', two: '2'}, {expiration: {type: 'EX', value: 1000}}), 1);
  same(await b.hGetEx('hx', ['one', 'none'], {expiration: 'PERSIST'}), ['1', null]);
  same(await c.hTTL('hx', ['one']), [-1]);
  same(await a.hGetDel('hx', ['one']), ['1']);
  assert.strictEqual(await b.xAdd('sx', '1-1', {f: 'v'}), '1-1');
  same(await c.xDelEx('sx', '1-1'), [1]);
  await a.zAdd('zx', [{score: 1, value: 'one'}, {score: 2, value: 'two'}]);
  same(await b.zRankWithScore('zx', 'two'), {rank: 1, score: 2});
  const lock = (node, ...words) => node.sendCommand(['SET', 'lock', ...words]);
  assert.strictEqual(await lock(a, 'mine'), 'OK');
  assert.strictEqual(await lock(b, 'theirs', 'IFEQ', 'none'), null);
  assert.strictEqual(await c.sendCommand(['DELEX', 'lock', 'IFEQ', 'mine']), 1);
  assert.strictEqual(await a.sendCommand(['MSETEX', '2', 'x1', '1', 'x2', '2', 'EX', '1000']), 1);
  same(await b.sendCommand(['INCREX', 'x1', 'UBOUND', '2']), [2, 1]);
  await c.rPush('lx', ['a', 'b', 'c']);
  same(await a.sendCommand(['LMOVEM', 'lx', 'ly', 'LEFT', 'RIGHT', 'COUNT', '2', 'BULK']), ['a', 'b']);
  assert.strictEqual(await b.sendCommand(['SUNIONCARD', '1', 'none']), 0);
});

part('lists', async ([a, b]) => {
  assert.strictEqual(await a.rPush('l', ['a', 'b', 'c']), 3);
  same(await b.lRange('l', 0, -1), ['a', 'b', 'c']);
  assert.strictEqual(await b.lMove('l', 'l2', 'LEFT', 'RIGHT'), 'a');
  same(await a.lPopCount('l', 2), ['b', 'c']);
});

part('sets', async ([a, b]) => {
  await a.sAdd('set1', ['a', 'b', 'c']);
  await b.sAdd('set2', ['b', 'c', 'd']);
  same((await b.sInter(['set1', 'set2'])).sort(), ['b', 'c']);
  same((await a.sMembers('set1')).sort(), ['a', 'b', 'c']);
  same(await b.smIsMember('set1', ['a', 'z']), [1, 0]);
});

part('zsets', async ([a, b]) => {
  assert.strictEqual(await a.zAdd('z', [{score: 1, value: 'one'}, {score: 2, value: 'two'}]), 2);
  same(await b.zRangeWithScores('z', 0, -1), [{value: 'one', score: 1}, {value: 'two', score: 2}]);
  assert.strictEqual(await b.zScore('z', 'two'), 2);
  assert.strictEqual(await a.zIncrBy('z', 0.25, 'two'), 2.25);
  same(await a.zPopMax('z'), {value: 'two', score: 2.25});
  assert.strictEqual(await a.zAdd('zi', {score: Infinity, value: 'far'}), 1);
  assert.strictEqual(await b.zScore('zi', 'far'), Infinity);
});

part('streams', async ([a, b]) => {
  const id = await a.xAdd('x', '*', {field: 'value'});
  same(await b.xRange('x', '-', '+'), [{id, message: {field: 'value'}}]);
  assert.strictEqual(await b.xLen('x'), 1);
});

part('stream-groups', async ([a, b]) => {
  assert.strictEqual(await a.xGroupCreate('xg', 'g', '$', {MKSTREAM: true}), 'OK');
  const id = await b.xAdd('xg', '*', {k: 'v'});
  const pending = (await a.sendCommand(['XREADGROUP', 'GROUP', 'g', 'me', 'STREAMS', 'xg', '>']));
  assert.ok(JSON.stringify(pending).includes(id));
  assert.strictEqual(await b.xAck('xg', 'g', id), 1);
});

part('transactions', async ([a, b]) => {
  same(await a.multi().set('t', '1').incr('t').get('t').exec(), ['OK', 2, '2']);
  await a.watch('t');
  await b.set('t', 'changed');
  await assert.rejects(a.multi().set('t', 'lost').exec(), WatchError);
  assert.strictEqual(await b.get('t'), 'changed');
});

part('pipelines', async ([a, b]) => {
  const replies = await Promise.all(Array.from({length: 1000}, (_, i) =>
    Promise.all([a.set(`p:${i}`, String(i)), a.get(`p:${i}`)])));
  replies.forEach(([ok, value], i) => {
    assert.strictEqual(ok, 'OK');
    assert.strictEqual(value, String(i));
  });
  let count = 0;
  for await (const keys of b.scanIterator({MATCH: 'p:*', COUNT: 100}))
    count += keys.length;
  assert.strictEqual(count, 1000);
});

part('errors', async ([a]) => {
  await a.lPush('list', 'x');
  await assert.rejects(a.get('list'), /WRONGTYPE/);
  await assert.rejects(a.sendCommand(['NOSUCHCOMMAND']), /unknown command/);
});

part('looking-around', async ([a]) => {
  assert.match(await a.info('server'), /redis_version:8\.8\./);
  assert.ok((await a.commandCount()) > 200);
  assert.strictEqual((await a.configGet('maxmemory')).maxmemory, '0');
  assert.ok((await a.clientInfo()).id > 0);
});

part('pub-sub', async ([a, b]) => {
  const listener = b.duplicate();
  listener.on('error', () => {});
  await listener.connect();
  try {
    let tell;
    const heard = new Promise((resolve) => { tell = resolve; });
    await listener.subscribe('news', (text, channel) => tell([channel, text]));
    await a.publish('news', 'hello');
    assert.deepStrictEqual(await heard, ['news', 'hello']);
  } finally {
    listener.destroy();
  }
});

async function main() {
  let failed = 0;
  for (const [version, options] of [[3, {}], [2, {RESP: 2}]]) {
    console.log(`RESP${version}`);
    const clients = ports.map((port) => createClient(
      {...options, socket: {host: '127.0.0.1', port, tls: tls !== undefined, ...tls}}));
    for (const client of clients) {
      client.on('error', (error) => console.log(`connection: ${error.message}`));
      await client.connect();
      assert.strictEqual((await client.clientInfo()).resp, version);
    }
    await clients[0].flushAll();
    failed += await take(clients);
    await Promise.all(clients.map((client) => client.close()));
  }
  process.exit(failed === 0 ? 0 : 1);
}

main();
