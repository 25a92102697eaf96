// Prints each new value of a key through npm's etcd3. The arguments are the address, user, password and key.
import { Etcd3 } from "etcd3";

const [address, username, password, key] = process.argv.slice(2);
const client = new Etcd3({ hosts: address, auth: { username, password } });
const watcher = await client.watch().key(key).create();
watcher.on("put", (kv) => console.log(kv.value.toString()));
watcher.on("error", (error) => console.error(error));
