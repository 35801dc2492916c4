/**
 * Stops a server of `npm start` when its parent process ends. Even kill -9 is detected, because it closes the IPC
 * channel. Each server loads this file with `node --import`.
 */
process.once("disconnect", () => process.kill(process.pid, "SIGTERM"));
// Do not let the IPC channel keep the process running.
process.channel?.unref();
