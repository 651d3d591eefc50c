// Usage: loading.js PORT [CA_FILE PASSWORD]. Prints "connected", then "loading" if INFO says so,
// and later the value of k.
const fs = require("fs");
const Redis = require("ioredis");

const [port, ca, password] = process.argv.slice(2);
const secured = ca ? { tls: { ca: fs.readFileSync(ca) }, username: "root", password } : {};
const client = new Redis({ host: "127.0.0.1", port, ...secured });

// ioredis asks for INFO until the server is ready.
let hasTold = Boolean(password);
client.info = (callback) =>
  Redis.prototype.info.call(client, (error, text) => {
    if (!hasTold && text?.includes("\r\nloading:1")) {
      hasTold = true;
      console.log("loading");
    }
    callback(error, text);
  });
client.on("error", (error) => console.log(String(error)));
client.on("connect", () => console.log("connected"));
client.get("k").then(console.log).finally(() => client.disconnect());
