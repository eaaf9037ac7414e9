// Puts keys through any member, and prints those that were acknowledged. Arguments: PREFIX SECONDS HOST:PORT...
const { setTimeout } = require('node:timers/promises');

let etcd3;
try {
  etcd3 = require('etcd3');
} catch {
  process.exit(77);
}

async function main(prefix, seconds, ...hosts) {
  const client = new etcd3.Etcd3({ hosts, defaultCallOptions: () => ({ deadline: Date.now() + 3000 }) });
  const end = performance.now() + 1000 * seconds;
  for (let number = 0; performance.now() < end; number++) {
    try {
      await client.put(`${prefix}${number}`).value(`${number}`);
      console.log(`${prefix}${number}=${number}`);
    } catch {
      // The member is down, or there is no leader.
      await setTimeout(20);
    }
  }
  client.close();
}

main(...process.argv.slice(2));
