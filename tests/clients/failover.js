// failover.js LIBRARY MODE PORT... -- counts until SIGTERM, while tests/clients/run kills leaders.
// MODE: plain, cluster or sentinel, in the libraries' default of RESP3; or the same with -resp2 at its end.
'use strict';
const assert = require('assert');
const Redis = require('ioredis');
const {createClient, createCluster, createSentinel, ErrorReply} = require('redis');

const [library, variant, ...ports] = process.argv.slice(2);
const [mode, version] = variant.split('-');
const protocol = version === 'resp2' ? {[library === 'ioredis' ? 'protocol' : 'RESP']: 2} : {};
const nodes = ports.map((port) => ({host: '127.0.0.1', port: Number(port)}));
const socket = {connectTimeout: 1000, reconnectStrategy: 100};
const retrying = {retryStrategy: () => 100, connectTimeout: 1000, maxRetriesPerRequest: null};
const clients = {
  'ioredis plain': () => new Redis({...nodes[0], ...retrying, ...protocol}),
  'ioredis cluster': () => new Redis.Cluster(nodes, {clusterRetryStrategy: () => 100,
    redisOptions: {connectTimeout: 1000, ...protocol}}),
  'ioredis sentinel': () => new Redis({sentinels: nodes, name: 'mymaster', sentinelRetryStrategy: () => 100, ...retrying, ...protocol}),
  'node-redis plain': () => createClient({socket: {...nodes[0], ...socket}, ...protocol}),
  'node-redis cluster': () => createCluster({rootNodes: nodes.map((node) => ({socket: node})), defaults: {socket}, ...protocol}),
  'node-redis sentinel': () => createSentinel({name: 'mymaster', sentinelRootNodes: nodes, scanInterval: 500, ...protocol}),
};

const expected = process.env.AVOW_SHEDS ? /^(CLUSTERDOWN|UNCERTAIN|MOVED)/ : /^LOADING/; // a Redis that restarts has no other
let isStopped = false;
process.on('SIGTERM', () => { isStopped = true; });

async function main() {
  const client = clients[`${library} ${mode}`]();
  client.on('error', () => {});
  if (library === 'node-redis') await client.connect();
  if (client instanceof Redis.Cluster) {
    assert.strictEqual(await client.mset('{a}1', 'x', 'b', 'y'), 'OK'); // of two slots
    assert.ok(client.nodes('all').length >= 2);
  }
  let sure = 0, unsure = 0;
  while (!isStopped) {
    try {
      await client.incr('counter');
      sure++;
    } catch (error) {
      const isReply = error instanceof ErrorReply || error instanceof Redis.ReplyError;
      if (isReply && !expected.test(error.message)) throw error;
      unsure++;
      await new Promise((done) => setTimeout(done, 20));
    }
  }
  console.log(sure, unsure);
}

main().then(() => process.exit(0), (error) => { console.error(error); process.exit(1); });
