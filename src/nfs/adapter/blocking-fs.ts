import * as fs from "node:fs";
import { promisify } from "node:util";
import type { PromisesFs } from "./promises-fs.ts";

const fsync = promisify(fs.fsync);

/**
 * The local file system, for use with `fromPromises`. All system calls except fsync run on the main thread.
 * This is several times faster than `fs.promises`, but a slow disk blocks the whole process.
 */
export const blockingFs: PromisesFs = {
  realpath: async (path) => fs.realpathSync.native(path),
  access: async (path, mode) => fs.accessSync(path, mode),
  lstat: async (path, options) => fs.lstatSync(path, options),
  readdir: async (path, options) => fs.readdirSync(path, options as { encoding: "utf8" }),
  readlink: async (path, options) => fs.readlinkSync(path, options),
  async open(path, flags, mode) {
    const fd = fs.openSync(path, flags, mode);
    return {
      stat: async (options) => fs.fstatSync(fd, options),
      read: async (...args) => ({ bytesRead: fs.readSync(fd, ...args) }),
      write: async (...args) => ({ bytesWritten: fs.writeSync(fd, ...args) }),
      truncate: async (length) => fs.ftruncateSync(fd, length),
      sync: () => fsync(fd),
      close: async () => fs.closeSync(fd),
    };
  },
  mkdir: async (path, mode) => fs.mkdirSync(path, mode),
  symlink: async (target, path) => fs.symlinkSync(target, path),
  unlink: async (path) => fs.unlinkSync(path),
  rmdir: async (path) => fs.rmdirSync(path),
  rename: async (from, to) => fs.renameSync(from, to),
  chmod: async (path, mode) => fs.chmodSync(path, mode),
  lchown: async (path, uid, gid) => fs.lchownSync(path, uid, gid),
  lutimes: async (path, atime, mtime) => fs.lutimesSync(path, atime, mtime),
  link: async (from, to) => fs.linkSync(from, to),
  statfs: async (path) => fs.statfsSync(path),
};
