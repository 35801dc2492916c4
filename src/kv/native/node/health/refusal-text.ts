import type { ServerId } from "../../../../raft/index.ts";
import { KvStatus } from "../../../gen/kv.ts";
import { refusal } from "../../../protocol/refusal.ts";
import type { Resource } from "./server-health.ts";

const NOT_WRITTEN = "nothing was written, but reads still work";

/** Returns the message for a client whose write the leader cannot store. */
export function leaderLacks(resource: Resource): string {
  switch (resource) {
    case "space":
      return refusal(KvStatus.KV_NO_SPACE).message;
    case "files":
      return `the leader has too many open files; ${NOT_WRITTEN}; raise its limit (ulimit -n)`;
    case "memory":
      return `the leader's memory is full; ${NOT_WRITTEN}; start the servers with a larger --key-memory-mib`;
  }
}

/** Returns the message for a leader whose entries a follower cannot store. */
export function followerLacks(server: ServerId, resource: Resource): string {
  switch (resource) {
    case "space":
      return `the disk of server ${server} is full`;
    case "files":
      return `server ${server} has run out of file descriptors`;
    case "memory":
      return `the memory of server ${server} is full of keys`;
  }
}

/** Returns the message for a client whose write too few followers can store. */
export function quorumLacks(followerMessage: string): string {
  return `too few servers can store writes, because ${followerMessage}; ${NOT_WRITTEN}; run kv_client status for instructions`;
}
