// The least that any command in Node.js must do: `bare-connection.cjs HOST PORT` opens a connection and closes it.
const socket = require("node:net").connect(Number(process.argv[3]), process.argv[2], () => socket.destroy());
