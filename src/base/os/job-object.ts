/**
 * Windows job objects, which are the only reliable way to find a process tree there: Windows has no process groups, and
 * a process whose parent has exited cannot be traced to its ancestors. Node.js has no API for job objects, so this file
 * calls kernel32.dll through koffi.
 */
import { createRequire } from "node:module";

type Handle = number;

interface Kernel32 {
  readonly GetLastError: () => number;
  readonly GetCurrentProcess: () => Handle;
  readonly CloseHandle: (handle: Handle) => number;
  readonly CreateJobObjectW: (security: null, name: string) => Handle;
  readonly OpenJobObjectW: (access: number, isInherited: number, name: string) => Handle;
  readonly AssignProcessToJobObject: (job: Handle, process: Handle) => number;
  readonly SetInformationJobObject: (job: Handle, kind: number, data: Buffer, size: number) => number;
  readonly QueryInformationJobObject: (
    job: Handle,
    kind: number,
    data: Buffer,
    size: number,
    used: null,
  ) => number;
}

const PROTOTYPES: Readonly<Record<keyof Kernel32, string>> = {
  GetLastError: "uint32_t GetLastError()",
  GetCurrentProcess: "intptr_t GetCurrentProcess()",
  CloseHandle: "int CloseHandle(intptr_t)",
  CreateJobObjectW: "intptr_t CreateJobObjectW(void *, str16)",
  OpenJobObjectW: "intptr_t OpenJobObjectW(uint32_t, int, str16)",
  AssignProcessToJobObject: "int AssignProcessToJobObject(intptr_t, intptr_t)",
  SetInformationJobObject: "int SetInformationJobObject(intptr_t, int, void *, uint32_t)",
  QueryInformationJobObject: "int QueryInformationJobObject(intptr_t, int, void *, uint32_t, void *)",
};

/** The constants and structure layouts of winnt.h, for 64-bit processes. */
const ACCESS_TO_SET_AND_QUERY = 0x2 | 0x4;
const LIMIT_ACTIVE_PROCESS = 0x8;
const LIMIT_KILL_ON_JOB_CLOSE = 0x2000;
const ERROR_MORE_DATA = 234;
/** JOBOBJECT_EXTENDED_LIMIT_INFORMATION. */
const LIMITS = { kind: 9, bytes: 144, flagsAt: 16, processLimitAt: 40 } as const;
/** JOBOBJECT_BASIC_PROCESS_ID_LIST. */
const ID_LIST = { kind: 3, countAt: 4, idsAt: 8, idBytes: 8 } as const;
const FIRST_LIST_CAPACITY = 64;

let kernel32: Kernel32 | undefined;

/**
 * Loads the functions for job objects, unless they are loaded already.
 * @throws Error if koffi is not installed, or cannot be used on this machine
 */
export function loadJobObjects(): Kernel32 {
  if (kernel32 !== undefined) return kernel32;
  if (process.arch === "ia32") throw new Error("a 64-bit Node.js is required");
  const library = createRequire(import.meta.url)("koffi").load("kernel32.dll");
  const functions = Object.entries(PROTOTYPES).map(([name, prototype]) => [name, library.func(prototype)]);
  kernel32 = Object.fromEntries(functions) as Kernel32;
  return kernel32;
}

/**
 * Creates a job object and moves this process into it, so that each process that it starts afterwards is a member from
 * its first instruction, and so are all their descendants. Windows kills all members when this process ends.
 */
export function enterJobObject(name: string): void {
  const { CreateJobObjectW, AssignProcessToJobObject, GetCurrentProcess } = loadJobObjects();
  // The handle is never closed. Windows closes it when this process ends, which kills the members.
  const job = requireSuccess("CreateJobObject", CreateJobObjectW(null, name));
  setLimits(job, LIMIT_KILL_ON_JOB_CLOSE);
  requireSuccess("AssignProcessToJobObject", AssignProcessToJobObject(job, GetCurrentProcess()));
}

/** Prevents the members from starting further processes. */
export function sealJobObject(name: string): void {
  withJobObject(name, (job) => setLimits(job, LIMIT_KILL_ON_JOB_CLOSE | LIMIT_ACTIVE_PROCESS));
}

/** Lets the members outlive the process that created the job object. */
export function releaseJobObject(name: string): void {
  withJobObject(name, (job) => setLimits(job, 0));
}

/** Returns the process IDs of the members. There are none if the job object no longer exists. */
export function membersOfJobObject(name: string): number[] {
  return withJobObject(name, readMembers) ?? [];
}

/** Opens the job object only briefly, because an open handle would keep its members alive after its creator ended. */
function withJobObject<T>(name: string, use: (job: Handle) => T): T | undefined {
  const { OpenJobObjectW, CloseHandle } = loadJobObjects();
  const job = OpenJobObjectW(ACCESS_TO_SET_AND_QUERY, 0, name);
  if (job === 0) return undefined;
  try {
    return use(job);
  } finally {
    CloseHandle(job);
  }
}

function setLimits(job: Handle, flags: number): void {
  const limits = Buffer.alloc(LIMITS.bytes);
  limits.writeUInt32LE(flags, LIMITS.flagsAt);
  if (flags & LIMIT_ACTIVE_PROCESS) limits.writeUInt32LE(1, LIMITS.processLimitAt);
  const result = loadJobObjects().SetInformationJobObject(job, LIMITS.kind, limits, limits.length);
  requireSuccess("SetInformationJobObject", result);
}

function readMembers(job: Handle): number[] {
  const { QueryInformationJobObject, GetLastError } = loadJobObjects();
  for (let capacity = FIRST_LIST_CAPACITY; ; capacity *= 2) {
    const list = Buffer.alloc(ID_LIST.idsAt + capacity * ID_LIST.idBytes);
    const result = QueryInformationJobObject(job, ID_LIST.kind, list, list.length, null);
    if (result === 0 && GetLastError() === ERROR_MORE_DATA) continue;
    requireSuccess("QueryInformationJobObject", result);
    const length = list.readUInt32LE(ID_LIST.countAt);
    return Array.from({ length }, (_, index) => list.readUInt32LE(ID_LIST.idsAt + index * ID_LIST.idBytes));
  }
}

function requireSuccess(call: string, result: number): number {
  if (result === 0) throw new Error(`${call} failed with Windows error ${loadJobObjects().GetLastError()}`);
  return result;
}
