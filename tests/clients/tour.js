// tour.js -- what the tours of the JavaScript libraries share: parts that pass, fail or are not there yet.
'use strict';
const fs = require('fs');
const path = require('path');
const PART_SECONDS = 30;
const parts = [];

function part(name, run) { parts.push({name, run}); }

function withinTime(promise, name) {
  let timer;
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${name} took over ${PART_SECONDS} s`)), PART_SECONDS * 1000);
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

async function take(context) {
  let failed = 0;
  for (const {name, run} of parts) {
    try {
      await withinTime(run(context), name);
      console.log(`ok ${name}`);
    } catch (error) {
      failed++;
      console.log(`FAIL ${name}: ${error.stack}`);
    }
  }
  return failed;
}

const ports = process.argv.slice(2).map(Number);
// What the libraries' sockets take beside host and port; undefined: no TLS.
const directory = process.env.AVOW_TLS;
const read = (name) => fs.readFileSync(path.join(directory, name));
const tls = directory ? {ca: read('ca.crt'), cert: read('client.crt'), key: read('client.key')} : undefined;
module.exports = {part, take, ports, tls};
